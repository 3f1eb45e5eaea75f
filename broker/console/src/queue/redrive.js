/** @import { Broker, Queue, Redrive } from "../types.js" */
import { change, get, path } from "../core/api.js";
import { number, plural } from "../core/format.js";
import { html, nothing } from "../core/screen.js";
import { backlog } from "../core/traffic.js";
import { openAction } from "../ui/dialog.js";
import { field } from "../ui/form.js";
import { icon } from "../ui/icons.js";
import { attempt } from "../ui/toast.js";
import { button, queueLink, when } from "../ui/widgets.js";

const SOURCES_SHOWN = 5;

/** The bar of a dead-letter queue. It starts, follows and stops a redrive, which runs in the broker. */
export class RedriveBar {
  /** @type {Redrive | undefined} */
  #redrive;
  #onChange;

  /** @param {() => void} onChange */
  constructor(onChange) {
    this.#onChange = onChange;
  }

  /** @param {Queue} queue */
  async load({ name, deadLetterSources }) {
    const wasRunning = this.#redrive?.state === "running";
    this.#redrive = deadLetterSources.length ? await get(path`queues/${name}/redrive`) : undefined;
    if (wasRunning && this.#redrive?.state !== "running") this.#onChange();
  }

  /**
   * @param {Broker} broker
   * @param {Queue} queue
   */
  view(broker, queue) {
    const redrive = this.#redrive;
    if (!redrive) return nothing;
    const isRunning = redrive.state === "running";
    const action = isRunning
      ? button("Stop", () => attempt(() => change("DELETE", path`queues/${queue.name}/redrive`)))
      : when(queue.counts.ready, () =>
          button([icon("back"), "Redrive all"], () => this.#confirm(broker, queue), "primary"),
        );
    return html`<section class="card redrive" aria-label="Redrive">
      <div>
        <h2>${plural(backlog(queue.counts), "dead letter")} from ${sources(queue.deadLetterSources)}</h2>
        <p class="muted">${outcome(redrive)}</p>
      </div>
      ${when(
        isRunning,
        () => html`<progress class="info" aria-label="Moved" max=${redrive.total} value=${redrive.moved}></progress>`,
      )}
      ${when(broker.allowsChanges, () => action)}
    </section>`;
  }

  /**
   * @param {Broker} broker
   * @param {Queue} queue
   */
  #confirm(broker, { name, counts, kind }) {
    openAction({
      title: `Redrive ${name} on ${broker.name}`,
      verb: "Redrive",
      view: () =>
        html`<p>
            This moves <strong>${plural(counts.ready, "message")}</strong> back for another try. Receive counts and
            retention start again. The broker continues if you close this page.
          </p>
          ${when(kind !== "fifo", () => field("Destination", "to", { placeholder: "The queue that each came from" }))}`,
      run: async ({ to }) => {
        this.#redrive = await change("POST", path`queues/${name}/redrive`, to ? { to: to.trim() } : undefined);
        this.#onChange();
        return "The redrive has started.";
      },
    });
  }
}

/** @param {string[]} names */
function sources(names) {
  if (names.length > SOURCES_SHOWN) return plural(names.length, "queue");
  return names.map((name, index) => [index ? ", " : "", queueLink(name)]);
}

/** @param {Redrive} redrive */
function outcome({ state, total, moved, kept }) {
  if (state === "none") return "A redrive sends them back to the queue that they came from.";
  const label = { running: "Redrive running", done: "Last redrive finished", stopped: "Last redrive stopped" }[state];
  const rest = kept ? ` ${number(kept)} stayed: their queue is full or deleted, or they came from none.` : "";
  return `${label}: ${number(moved)} of ${number(total)} moved.${rest}`;
}
