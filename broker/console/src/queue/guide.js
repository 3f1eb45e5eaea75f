/** @import { AcknowledgeResponse, Broker, Message, MessagePage, Queue, ReceiveResponse } from "../types.js" */
import { ApiError, change, get, path } from "../core/api.js";
import { duration, plural } from "../core/format.js";
import { html, nothing } from "../core/screen.js";
import { backlog } from "../core/traffic.js";
import { EXAMPLE_BODY, randomId, send } from "../messages/compose.js";
import { attempt } from "../ui/toast.js";
import { button, queueLink, when } from "../ui/widgets.js";
import { openConnect } from "./connect.js";

const STEPS = ["Send", "Receive", "Delete"];

/** Takes a newcomer through the life of one message. It shows only while the queue has no other traffic. */
export class Guide {
  /** @type {string | undefined} */
  #sentId;
  /** @type {string | undefined} */
  #receiptHandle;
  /**
   * What the last poll found; undefined hides the guide.
   * @type {{ isSent: boolean, message?: Message } | undefined}
   */
  #progress;
  #busy = false;
  #onChange;

  /** @param {() => void} onChange */
  constructor(onChange) {
    this.#onChange = onChange;
  }

  /** @param {Queue} queue */
  async load({ name, counts, counters, deadLetterSources }) {
    const ownMessages = this.#sentId ? 1 : 0;
    if (deadLetterSources.length || Math.max(counters.sent, backlog(counts)) > ownMessages) {
      this.#progress = undefined;
    } else if (this.#sentId) {
      /** @type {MessagePage} */
      const { messages } = await get(path`queues/${name}/messages`, { id: this.#sentId });
      const message = messages.at(0);
      if (message?.state !== this.#progress?.message?.state) this.#onChange();
      this.#progress = { isSent: true, message };
    } else {
      this.#progress = { isSent: false };
    }
  }

  /**
   * @param {Broker} broker
   * @param {Queue} queue
   */
  view(broker, queue) {
    if (!this.#progress || !broker.allowsChanges) return nothing;
    const { step, title, text, action } = this.#stage(broker, queue);
    const steps = STEPS.map(
      (label, index) =>
        html`<li class=${index < step ? "done" : ""} aria-current=${index === step ? "step" : nothing}>${label}</li>`,
    );
    return html`<section class="card guide" aria-label="First message">
      <ol>
        ${steps}
      </ol>
      <div>
        <h2 aria-live="polite">${title}</h2>
        <p class="muted">${text}</p>
      </div>
      <div class="actions">${button("Show the code", () => openConnect(broker, queue))}${action}</div>
    </section>`;
  }

  /**
   * @param {Broker} broker
   * @param {Queue} queue
   */
  #stage({ nowMs }, queue) {
    const { isSent, message } = this.#progress ?? {};
    if (!isSent) {
      return {
        step: 0,
        title: `${queue.name} is empty`,
        text: html`Try it with <code>${EXAMPLE_BODY}</code>. Any consumer of this queue may receive it.`,
        action: this.#button("Send it", () => this.#send(queue)),
      };
    }
    if (!message) {
      return {
        step: 3,
        title: queue.counters.deleted ? "Sent, received, done" : "The message has left the queue",
        text: nextSteps(queue),
      };
    }
    if (message.visibleAgainMs) {
      return {
        step: 2,
        title: "In flight",
        text: `The consumer has ${duration(message.visibleAgainMs - nowMs)} to delete it, or it is delivered again.`,
        action: when(this.#receiptHandle, () => this.#button("Delete it", () => this.#delete(queue))),
      };
    }
    const action = this.#button("Receive it", () => this.#receive(queue));
    return message.receiveCount
      ? {
          step: 1,
          action,
          title: "It is back",
          text: "Nobody deleted it in time. That is how a message survives a consumer's crash.",
        }
      : { step: 1, action, title: "Stored on disk", text: "Now receive it, here or from your own program." };
  }

  /**
   * @param {string} label
   * @param {() => Promise<void>} action
   */
  #button(label, action) {
    const runOnce = async () => {
      if (this.#busy) return;
      this.#busy = true;
      await attempt(action);
      this.#busy = false;
    };
    return button(label, runOnce, "primary");
  }

  /** @param {Queue} queue */
  async #send({ name, kind }) {
    const fifo = kind === "fifo" ? { group: "example", deduplicationId: randomId() } : {};
    this.#sentId ??= await send(name, { body: { text: EXAMPLE_BODY }, ...fifo });
  }

  /** @param {Queue} queue */
  async #receive({ name }) {
    /** @type {ReceiveResponse} */
    const { messages } = await change("POST", path`queues/${name}/receive`, { waitSeconds: 2 });
    // A real message may have arrived since the last poll. The guide must never delete that one.
    const own = messages.find(({ id }) => id === this.#sentId);
    if (!own) throw new Error("The example message is not available now.");
    this.#receiptHandle = own.receiptHandle;
  }

  /** @param {Queue} queue */
  async #delete({ name }) {
    /** @type {AcknowledgeResponse} */
    const { errors } = await change("POST", path`queues/${name}/acknowledge`, {
      receiptHandles: [this.#receiptHandle],
    });
    if (errors[0]) throw new ApiError(errors[0]);
  }
}

/** @param {Queue} queue */
function nextSteps({ deadLetter }) {
  if (!deadLetter?.queue || !deadLetter.maxReceiveCount) return "Next, connect your own program.";
  return html`Next, let a message fail ${plural(deadLetter.maxReceiveCount, "time")}, and redrive it from
  ${queueLink(deadLetter.queue)}.`;
}
