/** @import { BlockedGroups, Broker, Message, Queue, Trace } from "../types.js" */
import { errorText, get, hasStatus, path } from "../core/api.js";
import { route, setParams, traceHref } from "../core/route.js";
import { html, nothing, redraw } from "../core/screen.js";
import { Snapshot } from "../core/snapshot.js";
import { callerText, timeline } from "../trace/timeline.js";
import { badge, button, iconButton, loaded, notice, when } from "../ui/widgets.js";
import { openOnMessage, verbButton } from "./actions.js";
import { openReplace, openSend } from "./compose.js";
import { MessageContent } from "./content.js";
import { STATES } from "./filters.js";
import { currentKind, KINDS } from "./places.js";

const TONES = /** @type {const} */ ({ ready: "good", in_flight: "info", delayed: "warning" });

/**
 * @param {Message} message
 * @param {BlockedGroups} [blocked]
 */
export function stateBadge({ id, state, group, givenUp, origin }, blocked) {
  if (state === "deleted") return badge("Deleted");
  if (state === "expired" || state === "discarded") return badge(KINDS[state]);
  const blockage = blocked?.groups.find((candidate) => candidate.group === group);
  if (blockage?.blocker.id === id && blockage.stuck) return badge("Blocks its group", "bad");
  if (state === "ready" && (givenUp ?? origin)) return badge("Dead letter", "bad");
  if (blockage && blockage.blocker.id !== id && state === "ready")
    return badge("Blocked", blockage.stuck ? "warning" : undefined);
  return badge(STATES[state], TONES[state]);
}

export function closeMessage() {
  const row = document.querySelector(".row-link[aria-current=true]");
  if (row instanceof HTMLElement) row.focus();
  setParams({ message: null, ref: null });
}

/**
 * @param {unknown} state
 * @param {unknown} actions
 * @param {unknown} content
 */
export function messagePanel(state, actions, content) {
  return html`<aside class="card detail" aria-label="Message">
    <header>
      <h2>Message${state}</h2>
      <div class="actions">${actions}</div>
      ${iconButton("close", "Close message", closeMessage)}
    </header>
    <div class="stack padded">${content}</div>
  </aside>`;
}

/** The panel of the queue's message that the address names. It is read once, so it stays when a consumer deletes the message. */
export class MessageDetail {
  /** @type {{ id: string, message?: Message, failure?: unknown } | undefined} */
  #loaded;
  #content = new MessageContent();
  /** @type {Snapshot<Trace>} */
  #trace = new Snapshot();
  #onChange;

  /** @param {() => void} onChange */
  constructor(onChange) {
    this.#onChange = onChange;
  }

  /** @param {Queue} queue */
  async load(queue) {
    const id = openId(queue);
    if (id !== this.#loaded?.id) [this.#loaded, this.#trace] = [undefined, new Snapshot()];
    if (!id || this.#loaded?.message || hasStatus(this.#loaded?.failure, 400, 404)) return;
    try {
      this.#loaded = { id, message: await find(queue.name, id, route().params.ref) };
    } catch (failure) {
      this.#loaded = { id, failure };
    }
    redraw();
    if (this.#loaded.message) await this.#trace.load("trace", { id, queue: queue.name });
  }

  /**
   * @param {Broker} broker
   * @param {Queue} queue
   * @param {BlockedGroups} [blocked]
   */
  view(broker, queue, blocked) {
    const id = openId(queue);
    if (!id) return nothing;
    const { message, failure } = this.#loaded?.id === id ? this.#loaded : {};
    const content = message ? this.#details(message, broker.nowMs) : html`<p class="muted">Loading…</p>`;
    return messagePanel(
      message && stateBadge(message, blocked),
      message && when(broker.allowsChanges, () => this.#actions(broker, queue, message)),
      failure
        ? notice("warning", html`${errorText(failure)}. <a href=${traceHref(id)}>Trace this message</a>`)
        : content,
    );
  }

  /**
   * @param {Message} message
   * @param {number} nowMs
   */
  #details(message, nowMs) {
    const holder = this.#trace.outcome.value?.locations.at(0)?.holder;
    return html`${when(holder, (caller) => notice("info", `Held by ${callerText(caller)}`))}
      ${this.#content.view(message)}
      <div>
        <h3>Timeline</h3>
        <div class="stack">${loaded(this.#trace, (trace) => timeline(trace, nowMs))}</div>
      </div>`;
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
    /** @param {Parameters<typeof openOnMessage>[1]} verb */
    const action = (verb) => verbButton(verb, "", () => openOnMessage({ broker, queue, onChange }, verb, message));
    return [
      message.state === "ready"
        ? when(message.givenUp ?? message.origin, () => action("Redrive"))
        : action("Make ready"),
      when(message.body && "text" in message.body, () => [
        when(message.state === "ready", () =>
          button("Edit and replace", () => openReplace({ broker, queue, onChange }, message)),
        ),
        button("Send again", () => openSend(queue, this.#onChange, message)),
      ]),
      action("Delete"),
    ];
  }
}

/**
 * The list shows the messages of the other places itself.
 * @param {Queue} queue
 */
function openId(queue) {
  return currentKind(queue) === "queue" ? route().params.message : undefined;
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
