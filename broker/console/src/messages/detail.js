/** @import { Broker, Message, Queue } from "../types.js" */
import { errorText, get, hasStatus, path } from "../core/api.js";
import { route, setParams } from "../core/route.js";
import { html, nothing } from "../core/screen.js";
import { badge, button, iconButton, notice, when } from "../ui/widgets.js";
import { openBatch } from "./actions.js";
import { openSend } from "./compose.js";
import { MessageContent } from "./content.js";
import { STATES } from "./filters.js";

const TONES = /** @type {const} */ ({ ready: "good", in_flight: "info", delayed: "warning" });

/** @param {Message} message */
export function stateBadge({ state }) {
  return badge(STATES[state], TONES[state]);
}

export function closeMessage() {
  const row = document.querySelector(".row-link[aria-current=true]");
  if (row instanceof HTMLElement) row.focus();
  setParams({ message: null, ref: null });
}

/** The panel of the message that the address names. It is read once, so it stays when a consumer deletes the message. */
export class MessageDetail {
  /** @type {{ id: string, message?: Message, failure?: unknown } | undefined} */
  #loaded;
  #content = new MessageContent();
  #onChange;

  /** @param {() => void} onChange */
  constructor(onChange) {
    this.#onChange = onChange;
  }

  /** @param {Queue} queue */
  async load(queue) {
    const { message: id, ref } = route().params;
    if (id !== this.#loaded?.id) this.#loaded = undefined;
    if (!id || this.#loaded?.message || hasStatus(this.#loaded?.failure, 400, 404)) return;
    try {
      this.#loaded = { id, message: await find(queue.name, id, ref) };
    } catch (failure) {
      this.#loaded = { id, failure };
    }
  }

  /**
   * @param {Broker} broker
   * @param {Queue} queue
   */
  view(broker, queue) {
    const id = route().params.message;
    if (!id) return nothing;
    const { message, failure } = this.#loaded?.id === id ? this.#loaded : {};
    const content = message ? this.#content.view(message) : html`<p class="muted">Loading…</p>`;
    return html`<aside class="card detail" aria-label="Message">
      <header>
        <h2>Message${when(message, stateBadge)}</h2>
        <div class="actions">${message && when(broker.allowsChanges, () => this.#actions(broker, queue, message))}</div>
        ${iconButton("close", "Close message", closeMessage)}
      </header>
      <div class="stack padded">${failure ? notice("warning", errorText(failure)) : content}</div>
    </aside>`;
  }

  /**
   * @param {Broker} broker
   * @param {Queue} queue
   * @param {Message} message
   */
  #actions(broker, queue, message) {
    const onChange = () => {
      this.#onChange();
      closeMessage();
    };
    /**
     * @param {Parameters<typeof openBatch>[1]} verb
     * @param {string} [style]
     */
    const action = (verb, style) => button(verb, () => openBatch({ broker, queue, onChange }, verb, [message]), style);
    return [
      message.state === "ready" ? when(message.givenUp ?? message.origin, () => action("Redrive")) : action("Return"),
      when(message.body && "text" in message.body, () =>
        button("Send again", () => openSend(queue, this.#onChange, message)),
      ),
      action("Delete", "danger"),
    ];
  }
}

/**
 * A ref finds a message at any depth, but changes with its state. An id is stable, but its search is bounded.
 * @param {string} queueName
 * @param {string} id
 * @param {string} [ref]
 * @returns {Promise<Message>}
 */
async function find(queueName, id, ref) {
  try {
    return await get(path`queues/${queueName}/messages/${ref || id}`);
  } catch (error) {
    if (ref && hasStatus(error, 404)) return find(queueName, id);
    throw error;
  }
}
