// The groups of a FIFO queue that wait for one message, and the way out.

/** @import { Scope } from "../messages/actions.js" */
/** @import { BlockedGroup, BlockedGroups, Consumers } from "../types.js" */
import { number, plural } from "../core/format.js";
import { hasRole } from "../core/person.js";
import { hrefWith } from "../core/route.js";
import { html, nothing } from "../core/screen.js";
import { openOnMessage } from "../messages/actions.js";
import { callerText } from "../trace/timeline.js";
import { table } from "../ui/table.js";
import { badge, button, card, empty, when } from "../ui/widgets.js";

const STUCK_SHOWN = 3;

/**
 * A healthy queue has blocked groups at any time, so only the stuck ones go to the top of its page.
 * @param {Scope} scope
 * @param {BlockedGroups} blocked
 * @param {Consumers} [consumers]
 */
export function stuckGroupsCard(scope, { groups, stuckGroups }, consumers) {
  if (!stuckGroups) return nothing;
  return card(
    "Stuck groups",
    list(scope, groups.filter(({ stuck }) => stuck).slice(0, STUCK_SHOWN), consumers),
    when(
      stuckGroups > STUCK_SHOWN,
      () => html`<a href=${hrefWith({ tab: "groups" })}>${number(stuckGroups - STUCK_SHOWN)} more</a>`,
    ),
  );
}

/**
 * @param {Scope} scope
 * @param {BlockedGroups} blocked
 * @param {Consumers} [consumers]
 */
export function blockedGroupsCard(scope, { groups, blockedGroups, partial }, consumers) {
  const extent = `${number(groups.length)} of ${plural(blockedGroups, "group")}`;
  return card(
    "Blocked groups",
    groups.length
      ? list(scope, groups, consumers)
      : empty("No blocked groups", "A group is blocked while its messages wait for an earlier one."),
    html`<span class="muted">${extent}${partial ? ", among those with the oldest messages" : ""}</span>`,
  );
}

/**
 * @param {Scope} scope
 * @param {BlockedGroup[]} groups
 * @param {Consumers} [consumers]
 */
function list(scope, groups, consumers) {
  return table(groups, ({ group }) => group, [
    {
      title: "Group",
      style: "lead",
      cell: ({ group, stuck, waiting }) =>
        html`<strong>${group}</strong>${when(stuck, () => badge("Stuck", "bad"))}<small
            >${waiting ? `${plural(waiting, "message")} waiting` : "All in flight"}</small
          >`,
    },
    { title: "Cause and way out", style: "lead", cell: (group) => diagnosis(group, consumers) },
    { title: "Blocking message", style: "tight", cell: (group) => actions(scope, group) },
  ]);
}

/**
 * @param {BlockedGroup} group
 * @param {Consumers} [consumers]
 */
function diagnosis({ blocker, explanation, remedy }, consumers) {
  const holder = consumers?.consumers.find(({ holds }) => blocker.sqsId && holds.includes(blocker.sqsId));
  return html`${explanation}${when(holder, ({ caller }) => ` Held by ${callerText(caller)}.`)}<small>${remedy}</small>`;
}

/**
 * @param {Scope} scope
 * @param {BlockedGroup} group
 */
function actions(scope, { blocker }) {
  return html`<div class="row-actions">
    ${hasRole(scope.broker, "read") ? html`<a href=${hrefWith({ place: null, message: blocker.id, ref: blocker.ref })}>Open</a>` : html`<code>${blocker.id}</code>`}
    ${when(scope.broker.allowsChanges, () => [
      when(blocker.state !== "ready", () =>
        button("Make ready", () => openOnMessage(scope, "Make ready", blocker), "link"),
      ),
      button("Delete", () => openOnMessage(scope, "Delete", blocker), "link danger"),
    ])}
  </div>`;
}
