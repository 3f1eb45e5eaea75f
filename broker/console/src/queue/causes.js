/** @import { Scope } from "../messages/actions.js" */
/** @import { DeadLetterGroup, DeadLetterGroups, Queue } from "../types.js" */
import { path, withQuery } from "../core/api.js";
import { number, plural, shortTime } from "../core/format.js";
import { queueHref } from "../core/route.js";
import { html, nothing, repeat } from "../core/screen.js";
import { Snapshot } from "../core/snapshot.js";
import { backlog } from "../core/traffic.js";
import { openOnSelection } from "../messages/actions.js";
import { NO_SOURCE } from "../messages/filters.js";
import { button, card, loaded, when } from "../ui/widgets.js";

/** The broker walks the queue for a count, so a count is kept for this long. */
const MAX_AGE_MS = { changed: 5000, unchanged: 60_000 };

/** The dead letters of a queue by source and cause, and whether they can go back. */
export class Causes {
  /** @type {Snapshot<DeadLetterGroups>} */
  #groups = new Snapshot();
  #countedMs = -Infinity;

  invalidate() {
    this.#countedMs = -Infinity;
  }

  /** @param {Queue} queue */
  async load({ name, counts }) {
    const state = this.#groups.outcome.value?.total === backlog(counts) ? "unchanged" : "changed";
    if (performance.now() - this.#countedMs < MAX_AGE_MS[state]) return;
    this.#countedMs = performance.now();
    this.#groups.invalidate();
    await this.#groups.load(path`queues/${name}/dead-letters`);
  }

  /** @param {Scope} scope */
  view(scope) {
    const { value } = this.#groups.outcome;
    if (!backlog(scope.queue.counts) || value?.groups.length === 0) return nothing;
    return card(
      "By source and cause",
      loaded(
        this.#groups,
        ({ groups }) =>
          html`<ul class="causes">
            ${repeat(
              groups,
              ({ source, cause }) => `${source} ${cause}`,
              (group) => row(scope, group),
            )}
          </ul>`,
      ),
      value?.partial
        ? html`<span class="muted">Counted ${number(value.counted)} of ${number(value.total)}</span>`
        : nothing,
    );
  }
}

/**
 * @param {Scope} scope
 * @param {DeadLetterGroup} group
 */
function row(scope, group) {
  const { cause, count, oldestMs, newestMs, explanation, lastError, obstacle } = group;
  const source = group.alias ?? group.source;
  const { broker, queue } = scope;
  const filters = { source: source ?? NO_SOURCE, cause };
  const times = new Set([oldestMs, newestMs].map((ms) => shortTime(ms, broker.nowMs)));
  const redrive = () =>
    openOnSelection(
      { ...scope, owner: queue, kind: "queue" },
      "Redrive",
      filters,
      `This moves ${plural(count, "dead letter")} from ${source ?? "no known source"}, and any not counted yet, whatever the list shows. Their cause: ${explanation}`,
    );
  return html`<li>
    <div><strong>${source ?? "No known source"}</strong><small>${[...times].join(" to ")}</small></div>
    <p>
      ${explanation}${when(lastError, () => html`<small>Last error: ${lastError}</small>`)}${when(obstacle, () => html`<small class="warning">${obstacle}</small>`)}
    </p>
    <div class="row-actions">
      <a href=${withQuery(queueHref(queue.name), filters)} @click=${scrollToList}>Show ${plural(count, "message")}</a>
      ${when(broker.allowsChanges, () => button("Redrive these", redrive, "link"))}
    </div>
  </li>`;
}

function scrollToList() {
  document.querySelector(".tabs")?.scrollIntoView();
}
