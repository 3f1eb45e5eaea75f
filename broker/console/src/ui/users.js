// Who has used a queue or topic, and what feeds a queue.

/** @import { Feeder, User, Users } from "../types.js" */
/** @import { Column } from "./table.js" */
import { duration, NONE } from "../core/format.js";
import { html, nothing, redraw } from "../core/screen.js";
import { Snapshot } from "../core/snapshot.js";
import { table } from "./table.js";
import { card, empty, notice, queueLink, when } from "./widgets.js";

/** Users, and feeders, that a dialog names. */
const NAMED_MAX = 5;

/**
 * @param {Users} list
 * @param {"queue" | "topic"} kind
 */
export function usersView({ users, feeders, stored, nowMs }, kind) {
  /** @param {number | null} [ms] */
  const ago = (ms) => (ms ? `${duration(nowMs - ms)} ago` : NONE);
  /** @type {Column<User>[]} */
  const columns = [
    { title: "Identity", style: "lead", cell: ({ identity }) => html`<strong>${identity}</strong>` },
    { title: kind === "queue" ? "Last send" : "Last publish", style: "numeric", cell: (user) => ago(user.lastSendMs) },
  ];
  if (kind === "queue") {
    columns.push({ title: "Last receive", style: "numeric", cell: (user) => ago(user.lastReceiveMs) });
  }
  const span = stored
    ? "Of the last 90 days. Times can be an hour behind."
    : "Until the upgrade is finished, only at this broker since its start";
  return [
    card(
      "Users",
      users.length
        ? table(users, ({ identity }) => identity, columns)
        : empty("No user is known", "A first call at another broker shows after a minute."),
      html`<span class="muted">${span}</span>`,
    ),
    when(feeders.length, () =>
      card(
        "Fed by",
        html`<div class="stack padded">${feeders.map((feeder) => html`<p>${feederView(feeder)}</p>`)}</div>`,
      ),
    ),
  ];
}

/**
 * Loads who would miss a queue or topic, and returns what a dialog shows of that.
 * @param {string} resource
 */
export function usersNotice(resource) {
  /** @type {Snapshot<Users>} */
  const snapshot = new Snapshot();
  void snapshot.load(`${resource}/users`).then(redraw);
  return () => {
    const { value, failure } = snapshot.outcome;
    if (failure) return notice("warning", `Its users are not known: ${failure}`);
    if (!value) return html`<p class="muted">Looking for its users…</p>`;
    const users = value.users.map(({ identity, lastSendMs, lastReceiveMs }) => {
      return `${identity} (${duration(value.nowMs - Math.max(lastSendMs ?? 0, lastReceiveMs ?? 0))} ago)`;
    });
    const text = [sentence("It was used by", users), sentence("It is fed by", value.feeders.map(describe))].join("");
    return text ? notice("warning", text) : nothing;
  };
}

/**
 * @param {string} beginning
 * @param {string[]} names
 */
function sentence(beginning, names) {
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "";
  return names.length ? `${beginning} ${names.slice(0, NAMED_MAX).join(", ")}${more}. ` : "";
}

/** @param {Feeder} feeder */
function describe({ kind, name }) {
  const noun = kind.replace("dead_letters_of_", "");
  return `${noun === kind ? "" : "the dead letters of "}${name ? `the ${noun} ${name}` : `a ${noun} of another team`}`;
}

/**
 * The URL of a source comes from a manifest, so it never becomes a link.
 * @param {Feeder} feeder
 */
function feederView(feeder) {
  const { kind, name } = feeder;
  if (kind === "dead_letters_of_queue" && name) return ["The dead letters of the queue ", queueLink(name)];
  return describe(feeder).replace(/^./, (first) => first.toUpperCase());
}
