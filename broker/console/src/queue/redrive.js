/** @import { Broker, Queue, QueueList, Redrive } from "../types.js" */
import { change, get, getCached, path, withQuery } from "../core/api.js";
import { number, plural } from "../core/format.js";
import { html, nothing } from "../core/screen.js";
import { backlog } from "../core/traffic.js";
import { ACTIONS, rateField } from "../messages/actions.js";
import { listPlaces, ofKind } from "../messages/places.js";
import { runSteps } from "../messages/steps.js";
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

  get isShown() {
    return this.#redrive !== undefined;
  }

  /** @param {Queue} queue */
  async load(queue) {
    const wasRunning = this.#redrive?.state === "running";
    this.#redrive = (await isDeadLetterQueue(queue)) ? await get(path`queues/${queue.name}/redrive`) : undefined;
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
    const hasQueueSources = queue.deadLetterSources.length > 0;
    const source = hasQueueSources ? "queue" : "subscription";
    const action = isRunning
      ? button("Stop", () => attempt(() => change("DELETE", path`queues/${queue.name}/redrive`)))
      : when(queue.counts.ready, () => [
          // The broker's own redrive keeps the dead letters of subscriptions.
          when(hasQueueSources && redrive.kept, () =>
            button("Redrive to subscriptions", () => this.#confirm(broker, queue, "subscription")),
          ),
          button([icon("back"), "Redrive all"], () => this.#confirm(broker, queue, source), "primary"),
        ]);
    const hasOutcome = redrive.state !== "none" && (hasQueueSources || redrive.to || redrive.moved);
    const advice = `A redrive sends them back to the ${source} that they came from.`;
    return html`<section class="card redrive" aria-label="Redrive">
      <div>
        <h2>${plural(backlog(queue.counts), "dead letter")} from ${sources(queue.deadLetterSources)}</h2>
        <p class="muted">${hasOutcome ? outcome(redrive) : advice}</p>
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
   * @param {"queue" | "subscription"} source Whose dead letters go back, unless the user names a destination.
   */
  #confirm(broker, { name, counts, kind }, source) {
    const destination = { placeholder: `The ${source} that each came from` };
    const meanwhile =
      source === "queue" ? "The broker continues if you close this page." : "Keep this page open meanwhile.";
    openAction({
      title: `Redrive ${name} on ${broker.name}`,
      verb: "Redrive",
      view: () =>
        html`<p>
            This moves <strong>${plural(counts.ready, "message")}</strong> for another try. Receive counts and retention
            start again. ${meanwhile}
          </p>
          <div class="fields">
            ${rateField()}${when(kind !== "fifo", () => field("Destination", "to", destination))}
          </div>`,
      run: async ({ to, rate }, job) => {
        if (source === "subscription" && !to) {
          const { places, horizon } = await listPlaces({ queue: name });
          const step = { horizon, rate: rate ? Number(rate) : undefined };
          return runSteps(ofKind(places, "queue"), ACTIONS.Redrive, step, job).finally(this.#onChange);
        }
        this.#redrive = await change(
          "POST",
          withQuery(path`queues/${name}/redrive`, { rate }),
          to ? { to: to.trim() } : undefined,
        );
        this.#onChange();
        return "The redrive has started.";
      },
    });
  }
}

/**
 * `deadLetterSources` names only queues. The list also knows the dead-letter queues of subscriptions.
 * @param {Queue} queue
 */
async function isDeadLetterQueue({ name, deadLetterSources }) {
  if (deadLetterSources.length) return true;
  /** @type {QueueList} */
  const { queues } = await getCached(60, "queues", { dead_letters: true, search: name, limit: 100 });
  return queues.some((queue) => queue.name === name);
}

/** @param {string[]} names */
function sources(names) {
  if (!names.length) return "subscriptions";
  if (names.length > SOURCES_SHOWN) return plural(names.length, "queue");
  return names.map((name, index) => [index ? ", " : "", queueLink(name)]);
}

/** @param {Redrive} redrive */
function outcome({ state, total, moved, kept, rate, stopReason }) {
  const label =
    state === "running"
      ? `Redrive running${rate ? ` at ${rate}/s` : ""}`
      : `Last redrive ${state === "done" ? "finished" : "stopped"}`;
  const rest = kept ? ` ${number(kept)} stayed: their queue is full or deleted, or they came from none.` : "";
  return `${label}: ${number(moved)} of ${number(total)} moved.${rest}${stopReason ? ` ${stopReason}` : ""}`;
}
