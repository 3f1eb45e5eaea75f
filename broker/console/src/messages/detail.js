/** @import { Attribute, Broker, Message, Queue } from "../types.js" */
import { errorText, get, hasStatus, path } from "../core/api.js";
import { bytes, timestamp } from "../core/format.js";
import { route, setParams } from "../core/route.js";
import { html, nothing, redraw } from "../core/screen.js";
import { copy, save } from "../ui/save.js";
import { badge, button, facts, iconButton, notice, queueLink, segments, when } from "../ui/widgets.js";
import { openBatch } from "./actions.js";
import { bodyBytes, displays, SHOWN_BYTES } from "./body.js";
import { openSend } from "./compose.js";
import { STATES } from "./filters.js";

const TONES = /** @type {const} */ ({ ready: "good", in_flight: "info", delayed: "warning" });
const REASONS = { receive_count: "received too often", time_to_live: "waited too long" };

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
  /** @type {{ id: string, message?: Message, displays?: Record<string, unknown>, failure?: unknown } | undefined} */
  #loaded;
  #display = "";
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
      const message = await find(queue.name, id, ref);
      const { body } = message;
      this.#loaded = { id, message, displays: body && !("damaged" in body) ? displays(body) : undefined };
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
    const { message, displays, failure } = this.#loaded?.id === id ? this.#loaded : {};
    const content = message
      ? [this.#body(message, displays), attributes(message.attributes), properties(message)]
      : html`<p class="muted">Loading…</p>`;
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
   * @param {Message} message
   * @param {Record<string, unknown>} [displays]
   */
  #body({ id, body, bytes: size }, displays = {}) {
    if (!body) return notice("info", "This broker hides bodies and attributes.");
    if ("damaged" in body) return notice("bad", `The body is corrupt: ${body.damaged}`);
    const labels = Object.keys(displays);
    const current = labels.includes(this.#display) ? this.#display : labels[0];
    /** @param {string} label */
    const choose = (label) => {
      this.#display = label;
      redraw();
    };
    return html`<figure class="code body">
        <figcaption>
          ${segments(labels, current, choose)}<span
            >${"text" in body ? button("Copy", () => copy(body.text), "quiet") : nothing}
            ${button("Save", () => save(`${id}.${"text" in body ? "txt" : "bin"}`, [bodyBytes(body)]), "quiet")}</span
          >
        </figcaption>
        <pre tabindex="0">${displays[current]}</pre>
      </figure>
      ${when(size > SHOWN_BYTES, () =>
        notice("info", `Only the first ${bytes(SHOWN_BYTES)} are shown. Save the body to see all of it.`),
      )}`;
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
      message.state === "ready" ? when(message.givenUp, () => action("Redrive")) : action("Return"),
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

/** @param {Attribute[]} [list] */
function attributes(list = []) {
  const entries = list.map(({ name, type, value }) => [name, html`<code>${value}</code>${badge(type)}`]);
  return when(
    list.length,
    () =>
      html`<div>
        <h3>Attributes</h3>
        ${facts(Object.fromEntries(entries))}
      </div>`,
  );
}

/** @param {Message} message */
function properties(message) {
  const { givenUp, firstReceivedMs, visibleAgainMs, dueMs } = message;
  return html`<div>
    <h3>Delivery</h3>
    ${facts({
      "Came from": givenUp && [
        givenUp.by ? queueLink(givenUp.by) : "a deleted queue or a topic",
        `: ${REASONS[givenUp.reason]}`,
      ],
      "Moved here": givenUp && timestamp(givenUp.atMs),
      Sent: timestamp(message.sentMs),
      Receives: message.receiveCount,
      "First received": firstReceivedMs && timestamp(firstReceivedMs),
      "Visible again": visibleAgainMs && timestamp(visibleAgainMs),
      Due: dueMs && timestamp(dueMs),
      Size: bytes(message.bytes),
      Group: message.group,
      "Deduplication ID": message.deduplicationId,
      Sender: message.sender,
      Trace: message.traceHeader,
      "SQS ID": html`<code>${message.sqsId}</code>`,
      "CMQ ID": html`<code>${message.id}</code>`,
    })}
  </div>`;
}
