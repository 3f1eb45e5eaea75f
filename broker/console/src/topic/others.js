/** @import { OtherSubscription } from "../types.js" */
/** @import { Column } from "../ui/table.js" */
import { NONE, number } from "../core/format.js";
import { html, nothing } from "../core/screen.js";
import { table } from "../ui/table.js";
import { badge, card } from "../ui/widgets.js";

/** @type {Record<string, Parameters<typeof badge> | undefined>} */
const STATES = {
  blocks_topic: ["Blocks the topic", "bad"],
  not_admitted: ["Not admitted", "warning"],
  suspended: ["Suspended", "bad"],
  unconfirmed: ["Awaiting confirmation", "warning"],
  failing: ["Failing", "bad"],
  paused: ["Paused", "warning"],
  draining: ["Draining", "warning"],
  ok: ["Delivering", "good"],
};

/** @type {Column<OtherSubscription & { key: string }>[]} */
const COLUMNS = [
  { title: "Team", style: "lead", cell: ({ namespace }) => html`<strong>${namespace ?? "The platform"}</strong>` },
  { title: "Subscription", cell: ({ object }) => object ?? "Made by a call" },
  { title: "Target", cell: ({ pushes }) => (pushes ? "HTTP endpoint" : "Queue") },
  { title: "State", cell: ({ state }) => (STATES[state] ? badge(...STATES[state]) : NONE) },
  { title: "Backlog", style: "numeric", cell: ({ backlog }) => number(backlog) },
];

/**
 * The subscriptions of other teams, which the owner of a topic sees and cannot act on.
 * @param {OtherSubscription[]} others
 */
export function othersCard(others) {
  if (!others.length) return nothing;
  const rows = others.map((other, index) => ({ ...other, key: String(index) }));
  const list = table(rows, ({ key }) => key, COLUMNS);
  return card("Subscriptions of other teams", list);
}
