/** @import { Access, Broker, History, Queue } from "../types.js" */
import { get, getCached, path } from "../core/api.js";
import { duration, number, plural } from "../core/format.js";
import { hrefWith, route } from "../core/route.js";
import { html, nothing } from "../core/screen.js";
import { backlog, Traffic } from "../core/traffic.js";
import { openSend } from "../messages/compose.js";
import { MessageDetail } from "../messages/detail.js";
import { MessageList } from "../messages/list.js";
import { openPurge, openRewind } from "../queue/actions.js";
import { Guide } from "../queue/guide.js";
import { queueManifest } from "../queue/manifest.js";
import { RedriveBar } from "../queue/redrive.js";
import { trafficCharts } from "../ui/chart.js";
import { icon } from "../ui/icons.js";
import { badge, button, card, codeBlock, notice, pageHeader, queueLink, when } from "../ui/widgets.js";
import { grantsCard } from "./grants.js";

/** One queue: its traffic, and either its messages or its settings. */
export class QueuePage {
  #traffic = new Traffic();
  #list = new MessageList();
  #onChange = () => this.#list.invalidate();
  #detail = new MessageDetail(this.#onChange);
  #redrive = new RedriveBar(this.#onChange);
  #guide = new Guide(this.#onChange);
  /** @type {{ queue: Queue, deadLetterQueue?: Queue, access?: Access } | undefined} */
  #data;

  /** @param {string} name */
  constructor(name) {
    this.title = name;
  }

  get queue() {
    return this.#data?.queue;
  }

  /** @param {Broker} broker */
  async load(broker) {
    /** @type {[Queue, History]} */
    const [queue, history] = await Promise.all([
      get(path`queues/${this.title}`),
      getCached(60, "history", { queue: this.title }),
    ]);
    const target = queue.deadLetter?.queue;
    this.#data = {
      queue,
      deadLetterQueue: target ? await getCached(10, path`queues/${target}`) : undefined,
      access: showsSettings() ? await getCached(10, "access") : undefined,
    };
    this.#traffic.record(queue, queue.atMs, history);
    await Promise.all([this.#redrive.load(queue), this.#guide.load(queue)]);
    if (!showsSettings()) await Promise.all([this.#list.load(broker, queue), this.#detail.load(queue)]);
  }

  /** @param {Broker} broker */
  view(broker) {
    if (!this.#data) return nothing;
    const { queue, deadLetterQueue, access } = this.#data;
    const title = [queue.name, when(queue.kind === "fifo", () => badge("FIFO"))];
    const panels = showsSettings()
      ? html`<div class="columns">${settings(queue, deadLetterQueue)}${access && grantsCard(queue, access)}</div>`
      : [this.#list.view(broker, queue), this.#detail.view(broker, queue)];
    return html`${pageHeader(title, summary(queue, deadLetterQueue), this.#actions(broker, queue))} ${warnings(queue)}
      ${this.#guide.view(broker, queue)} ${this.#redrive.view(broker, queue)} ${trafficCharts(this.#traffic)}
      <nav class="tabs" aria-label="Queue">
        <a href=${hrefWith({ tab: null })} aria-current=${showsSettings() ? nothing : "page"}>Messages</a>
        <a href=${hrefWith({ tab: "settings" })} aria-current=${showsSettings() ? "page" : nothing}
          >Settings and grants</a
        >
      </nav>
      ${panels}`;
  }

  /**
   * @param {Broker} broker
   * @param {Queue} queue
   */
  #actions(broker, queue) {
    if (!broker.allowsChanges) return nothing;
    return [
      when(queue.attributes.rewindSeconds, () => button("Rewind", () => openRewind(broker, queue, this.#onChange))),
      button("Purge", () => openPurge(broker, () => this.queue ?? queue, this.#onChange), "danger"),
      button(
        [icon("send"), "Send message"],
        () => openSend(queue, this.#onChange),
        queue.deadLetterSources.length ? "" : "primary",
      ),
    ];
  }
}

function showsSettings() {
  return route().params.tab === "settings";
}

/**
 * @param {Queue} queue
 * @param {Queue} [deadLetterQueue]
 */
function summary({ counts, waitingHere }, deadLetterQueue) {
  return [
    `${number(counts.ready)} ready · ${number(counts.inFlight)} in flight · ${number(counts.delayed)} delayed`,
    when(waitingHere, () => ` · ${plural(waitingHere, "long poll")} at this broker`),
    when(deadLetterQueue, (dead) => [` · ${plural(backlog(dead.counts), "dead letter")} in `, queueLink(dead.name)]),
  ];
}

/** @param {Queue} queue */
function warnings({ attributes, counts }) {
  return [
    when(attributes.paused, () => notice("warning", "This queue is paused: it accepts sends, but delivers nothing.")),
    when(counts.lateWorkSeconds, (seconds) =>
      notice(
        "warning",
        html`Consumers take up to ${duration(seconds * 1000)}, so messages are delivered again while they work. Raise
        the visibility timeout.`,
      ),
    ),
  ];
}

/**
 * @param {Queue} queue
 * @param {Queue} [deadLetterQueue]
 */
function settings(queue, deadLetterQueue) {
  const advice = queue.declaredBy
    ? "To change a setting, edit the manifest that declares this queue."
    : "A client created this queue. You can declare it with this manifest.";
  return card(
    "Settings",
    html`<div class="stack padded">
      <p class="muted">${advice} Placement and deletion policy are not shown.</p>
      ${codeBlock("Manifest", queueManifest(queue, deadLetterQueue))}
    </div>`,
  );
}
