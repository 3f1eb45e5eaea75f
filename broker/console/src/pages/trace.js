/** @import { BlockedGroups, Broker, Trace, TraceLocation } from "../types.js" */
import { path, withQuery } from "../core/api.js";
import { NONE, number, shortTime, zone } from "../core/format.js";
import { messageHref, parkedHref, route, searchHref, topicHref } from "../core/route.js";
import { html } from "../core/screen.js";
import { Snapshot } from "../core/snapshot.js";
import { stateBadge } from "../messages/detail.js";
import { callerText, placeName, timeline } from "../trace/timeline.js";
import { rowLink, table } from "../ui/table.js";
import { badge, button, card, empty, loaded, pageHeader, when } from "../ui/widgets.js";

/** Where one message or publish is, and what happened to it. */
export class TracePage {
  title = "Message trace";
  /** @readonly */
  role = "read";
  /** @type {Snapshot<Trace>} */
  #trace = new Snapshot();
  /** @type {Snapshot<BlockedGroups>} */
  #blocked = new Snapshot();
  #loadedId = "";

  async load() {
    const { id } = route().params;
    if (!id) return;
    if (id !== this.#loadedId) this.#blocked = new Snapshot();
    await this.#trace.load("trace", { id });
    const [only, ...copies] = this.#trace.outcome.value?.locations ?? [];
    if (only?.queue && only.message.group && !copies.length) {
      await this.#blocked.load(path`queues/${only.queue}/blocked-groups`, { limit: 100 });
    }
    this.#loadedId = id;
  }

  #reload = () => {
    this.#loadedId = "";
    this.#trace.reload();
  };

  /** @param {Broker} broker */
  view({ nowMs, showsBodies }) {
    const { id } = route().params;
    if (!id) return pageHeader(this.title, "Enter the ID of a message or of a publish in the box above.");
    if (id !== this.#loadedId) return pageHeader(this.title, "Loading…");
    const traceId = this.#trace.outcome.value?.events.find((event) => event.traceId)?.traceId;
    const ids = html`<code>${id}</code>${when(traceId, () => html` · trace ID <code>${traceId}</code>`)}`;
    return [
      pageHeader(this.title, ids, button("Refresh", this.#reload)),
      loaded(this.#trace, (trace) => [whereabouts(trace, nowMs, this.#blocked.outcome.value), history(trace, nowMs)]),
      when(showsBodies, () => html`<p><a href=${searchHref(id)}>Find messages that contain this ID</a></p>`),
    ];
  }
}

/**
 * @param {Trace} trace
 * @param {number} nowMs
 * @param {BlockedGroups} [blocked]
 */
function whereabouts({ summary, locations, partial }, nowMs, blocked) {
  const list = table(locations, (location) => location, [
    { title: "Place", style: "lead", cell: (location) => rowLink(locationHref(location), placeName(location)) },
    {
      title: "State",
      style: "unlabelled",
      cell: (location) => state(location, blocked),
    },
    { title: "Held by", cell: holder },
    { title: "Receives", style: "numeric", cell: ({ message }) => number(message.receiveCount) },
    { title: "Sent", style: "numeric", cell: ({ message }) => shortTime(message.sentMs, nowMs) },
  ]);
  return card(
    "Where it is now",
    [html`<p class="padded">${summary}</p>`, when(locations.length, () => list)],
    when(partial, () => badge("Not everything was searched", "warning")),
  );
}

/**
 * @param {TraceLocation} location
 * @param {BlockedGroups} [blocked]
 */
function state({ parked, message }, blocked) {
  return parked ? badge("Parked", "bad") : stateBadge(message, blocked);
}

/** @param {TraceLocation} location */
function holder({ holder, message }) {
  if (holder) return callerText(holder);
  return message.state === "in_flight" ? "Unknown" : NONE;
}

/** @param {TraceLocation} location */
function locationHref({ queue, topic, subscription, parked, message }) {
  if (queue) return messageHref(queue, message);
  if (!parked) return topicHref(topic ?? "");
  return withQuery(parkedHref({ topic: topic ?? "", name: subscription ?? "" }), { message: message.id });
}

/**
 * @param {Trace} trace
 * @param {number} nowMs
 */
function history(trace, nowMs) {
  const none = empty(
    "No events are known",
    "That does not mean that nothing happened. Brokers keep events in memory, and only of traced queues and topics.",
  );
  return card(
    "Timeline",
    html`<div class="stack padded">${when(!trace.events.length, () => none)}${timeline(trace, nowMs)}</div>`,
    html`<span class="muted">Times in ${zone(nowMs)}</span>`,
  );
}
