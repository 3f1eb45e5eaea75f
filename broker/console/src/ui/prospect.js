/** @import { Broker } from "../types.js" */
import { bytes, duration } from "../core/format.js";
import { html } from "../core/screen.js";

/**
 * Says whether a purge or deletion can be undone. The trash keeps nothing that is empty.
 * @param {Broker} broker
 * @param {boolean} mayHaveMessages
 */
export function prospect({ undoSeconds, undoBytesMax }, mayHaveMessages) {
  if (!undoSeconds || !mayHaveMessages) return html`<p>It cannot be undone.</p>`;
  return typeof undoBytesMax === "number"
    ? html`<p>Disk space is short, so it cannot be undone if the messages take over ${bytes(undoBytesMax)}.</p>`
    : html`<p>
        You can bring the messages back from the trash for up to ${duration(undoSeconds * 1000)}, while their retention
        lasts.
      </p>`;
}
