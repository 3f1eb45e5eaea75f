/** @import { Broker } from "../types.js" */
import { bytes, duration } from "../core/format.js";
import { html } from "../core/screen.js";

/** The first engine version whose trash has discarded messages. */
const DISCARDS_SINCE = 6;

/**
 * Says whether a purge or deletion can be undone. The trash keeps nothing that is empty.
 * @param {Broker} broker
 * @param {boolean} mayHaveMessages
 */
export function prospect({ undoSeconds, undoBytesMax }, mayHaveMessages) {
  if (!undoSeconds || !mayHaveMessages) return html`<p>It cannot be undone.</p>`;
  return typeof undoBytesMax === "number"
    ? html`<p>Disk space is short, so it cannot be undone if the messages take over ${bytes(undoBytesMax)}.</p>`
    : html`<p>You can bring the messages back from the trash for up to ${duration(undoSeconds * 1000)}.</p>`;
}

/**
 * Says whether a delete of selected messages can be undone.
 * @param {Broker} broker
 */
export function discardProspect({ undoSeconds, engine }) {
  if (!undoSeconds) return "It cannot be undone.";
  if ((engine.version ?? 0) < DISCARDS_SINCE) return "The trash does not keep it, because an upgrade is not finished.";
  return `The trash keeps it for up to ${duration(undoSeconds * 1000)}, unless the broker needs the room.`;
}
