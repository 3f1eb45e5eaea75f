/** @import { Broker, Declared, Trace, TraceSwitch } from "../types.js" */
import { change, get, mayManage, path } from "../core/api.js";
import { preciseTime, zone } from "../core/format.js";
import { html } from "../core/screen.js";
import { Snapshot } from "../core/snapshot.js";
import { table } from "../ui/table.js";
import { attempt } from "../ui/toast.js";
import { badge, button, card, loaded, when } from "../ui/widgets.js";
import { eventTone, gapNotice, traceLink } from "./timeline.js";

/** The latest events of a queue or topic, and the switch of its trace. */
export class LatestEvents {
  /** @type {Snapshot<Trace>} */
  #trace = new Snapshot();
  #isOn = false;
  #kind;
  #name;

  /**
   * @param {"queue" | "topic"} kind
   * @param {string} name
   */
  constructor(kind, name) {
    this.#kind = kind;
    this.#name = name;
  }

  get #switchPath() {
    return path`${this.#kind}s/${this.#name}/trace`;
  }

  invalidate() {
    this.#trace.invalidate();
  }

  async load() {
    /** @type {TraceSwitch} */
    const { trace } = await get(this.#switchPath);
    const awaitsFirstEvent = trace && !this.#trace.outcome.value?.events.length;
    if (trace !== this.#isOn || awaitsFirstEvent) this.invalidate();
    await this.#trace.load("trace", { [this.#kind]: this.#name });
    this.#isOn = trace;
  }

  /**
   * @param {Broker} broker
   * @param {Declared} subject
   */
  view(broker, subject) {
    const trace = !this.#isOn;
    const toggle = () => attempt(() => change("PUT", this.#switchPath, { trace }));
    return card(
      "Latest events",
      loaded(this.#trace, (value) => events(value, broker.nowMs)),
      html`<div class="actions">
        ${when(mayManage(broker, subject), () => button(`Turn trace ${trace ? "on" : "off"}`, toggle))}
        ${button("Refresh", this.#trace.reload)}
      </div>`,
    );
  }
}

/**
 * @param {Trace} trace
 * @param {number} nowMs
 */
function events({ summary, events, gaps }, nowMs) {
  const list = table(events.toReversed(), (event) => event, [
    { title: `Time (${zone(nowMs)})`, style: "tight unlabelled", cell: ({ atMs }) => preciseTime(atMs, nowMs) },
    { title: "Event", style: "tight unlabelled", cell: (event) => badge(event.title, eventTone(event)) },
    {
      title: "Details",
      style: "lead",
      cell: ({ subscription, alias, detail }) => [alias ?? subscription, detail].filter(Boolean).join(": "),
    },
    {
      title: "Message",
      style: "tight unlabelled",
      cell: ({ publishId, sqsId }) => when(publishId ?? sqsId, traceLink),
    },
  ]);
  return html`<div class="stack padded">
      <p class="muted">${summary}</p>
      ${gapNotice(gaps, nowMs)}
    </div>
    ${when(events.length, () => list)}`;
}
