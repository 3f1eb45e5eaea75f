/** @import { Broker } from "../types.js" */
import { duration } from "../core/format.js";
import { html } from "../core/screen.js";

/**
 * Says whether a purge or deletion can be undone. The trash keeps nothing that is empty.
 * @param {Broker} broker
 * @param {boolean} mayHaveMessages
 */
export function prospect({ undoSeconds }, mayHaveMessages) {
  return undoSeconds && mayHaveMessages
    ? html`<p>You can bring the messages back from the trash for up to ${duration(undoSeconds * 1000)}.</p>`
    : html`<p>It cannot be undone.</p>`;
}
