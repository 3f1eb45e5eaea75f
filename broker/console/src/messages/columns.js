// The columns of a list of messages, which depend on its place.

/** @import { BlockedGroups, Broker, Message } from "../types.js" */
/** @import { Column } from "../ui/table.js" */
/** @import { Kind } from "./places.js" */
import { bytes, NONE, number, shortTime, zone } from "../core/format.js";
import { hrefWith, route } from "../core/route.js";
import { html, redraw } from "../core/screen.js";
import { rowLink } from "../ui/table.js";
import { when } from "../ui/widgets.js";
import { preview } from "./body.js";
import { stateBadge } from "./detail.js";

/**
 * @param {Broker} broker
 * @param {Kind} kind
 * @param {Set<Message>} selected
 * @param {BlockedGroups} [blocked] Present for a FIFO queue.
 * @returns {Column<Message>[]}
 */
export function columns({ allowsChanges, nowMs }, kind, selected, blocked) {
  const { message: openId, search } = route().params;
  /** @type {Column<Message>[]} */
  const shown = [
    {
      title: "Message",
      style: "lead preview",
      cell: (message) => [
        when(allowsChanges, () => checkbox(message, selected)),
        rowLink(hrefWith({ message: message.id, ref: message.ref }), preview(message), message.id === openId),
      ],
    },
  ];
  if (search) shown.push({ title: "Found in", style: "tight", cell: ({ foundIn }) => foundIn });
  if (blocked) shown.push({ title: "Group", style: "tight wide", cell: ({ group }) => group });
  return [...shown, ...ofPlace(kind, nowMs, blocked)];
}

/**
 * @param {Kind} kind
 * @param {number} nowMs
 * @param {BlockedGroups} [blocked]
 * @returns {Column<Message>[]}
 */
function ofPlace(kind, nowMs, blocked) {
  /**
   * @param {string} title
   * @param {"sentMs" | "removedMs"} name
   * @returns {Column<Message>}
   */
  const time = (title, name) => ({
    title: `${title} (${zone(nowMs)})`,
    style: "numeric",
    cell: (message) => when(message[name], (ms) => shortTime(ms, nowMs)),
  });
  /** @type {Column<Message>} */
  const size = { title: "Size", style: "numeric wide", cell: (message) => bytes(message.bytes) };
  switch (kind) {
    case "queue":
    case "backlog":
      return [
        { title: "State", style: "unlabelled", cell: (message) => stateBadge(message, blocked) },
        {
          title: kind === "queue" ? "Receives" : "Attempts",
          style: "numeric",
          cell: ({ receiveCount }) => number(receiveCount),
        },
        size,
        time("Sent", "sentMs"),
      ];
    case "parked":
      return [
        { title: "Last error", style: "wide last-error", cell: ({ origin }) => origin?.lastError || NONE },
        { title: "Attempts", style: "numeric", cell: ({ origin }) => origin?.attempts ?? NONE },
        time("Parked", "sentMs"),
      ];
    case "expired":
    case "discarded":
      return [size, time("Sent", "sentMs"), time("Removed", "removedMs")];
    default:
      return [size, time("Sent", "sentMs")];
  }
}

/**
 * @param {Message} message
 * @param {Set<Message>} selected
 */
function checkbox(message, selected) {
  const toggle = () => {
    if (!selected.delete(message)) selected.add(message);
    redraw();
  };
  return html`<input
    type="checkbox"
    aria-label="Select ${message.id}"
    .checked=${selected.has(message)}
    @change=${toggle}
  />`;
}
