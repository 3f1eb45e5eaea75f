/** @import { RemovalCount } from "../types.js" */
import { duration, number, timestamp } from "../core/format.js";
import { html, nothing } from "../core/screen.js";
import { table } from "../ui/table.js";
import { card } from "../ui/widgets.js";

/** @type {Record<RemovalCount["cause"], string>} */
const CAUSES = {
  expired: "Expired",
  purged: "Purged",
  removed: "Deleted by an operator",
  queue_deleted: "Deleted with the queue",
  corrupted: "Lost to corruption",
  history_dropped: "Dropped from the rewind history",
  trash_dropped: "Erased or dropped from the trash",
  other: "Other",
};

/**
 * The messages that left a queue although no consumer had deleted them.
 * @param {RemovalCount[]} removals
 * @param {number} nowMs
 */
export function removalsCard(removals, nowMs) {
  if (!removals.length) return nothing;
  const list = table(removals, ({ cause }) => cause, [
    { title: "Cause", style: "lead", cell: ({ cause }) => CAUSES[cause] },
    { title: "Messages", style: "numeric", cell: ({ messages }) => number(messages) },
    {
      title: "Latest",
      cell: ({ latestMs }) => html`${duration(nowMs - latestMs)} ago<small>${timestamp(latestMs)}</small>`,
    },
  ]);
  return card("Removed messages", list);
}
