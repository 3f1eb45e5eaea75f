/** @import { Broker, Place, Places, Trash, TrashEntry, Undone } from "../types.js" */
import { change, get, path, withQuery } from "../core/api.js";
import { bytes, duration, NONE, number, plural, shortTime, zone } from "../core/format.js";
import { hasRole } from "../core/person.js";
import { parkedHref, queueHref } from "../core/route.js";
import { html, nothing } from "../core/screen.js";
import { mayErase, openEraseByText } from "../erase/dialogs.js";
import { openOnPlaces } from "../messages/actions.js";
import { KINDS as PLACES, listPlaces } from "../messages/places.js";
import { openAction } from "../ui/dialog.js";
import { checkConfirmation, confirmationField, field } from "../ui/form.js";
import { table } from "../ui/table.js";
import { badge, button, card, empty, notice, pageHeader, when } from "../ui/widgets.js";

/** @type {Record<string, string | undefined>} */
const KINDS = {
  purged_queue: "Purged queue",
  deleted_queue: "Deleted queue",
  backlog: "Backlog of a deleted subscription",
  parked: "Parked by a deleted subscription",
};

/** What can still be undone: purges, deletions, and the messages that have expired or were discarded. */
export class TrashPage {
  title = "Trash";
  /** @type {[Trash, Places] | undefined} */
  #data;

  async load() {
    this.#data = await Promise.all([get("trash"), listPlaces()]);
  }

  /** @param {Broker} broker */
  view(broker) {
    if (!this.#data) return nothing;
    const [{ undoSeconds, entries, evictedMessages, evictedMs }, { places, horizon }] = this.#data;
    const removed = places.filter(({ kind }) => kind === "expired" || kind === "discarded");
    const summary = undoSeconds
      ? `Purges, deletions and expiry can be undone for ${duration(undoSeconds * 1000)}, unless the broker needs the room.`
      : "New purges, deletions and expiry cannot be undone: --undo-seconds is 0.";
    /** @param {number} ms */
    const evicted = (ms) =>
      `${plural(evictedMessages, "message")} left the trash early to make room. Latest: ${shortTime(ms, broker.nowMs)}.`;
    return [
      pageHeader(
        this.title,
        summary,
        when(mayErase(broker), () => button("Erase by text", () => openEraseByText(broker), "danger")),
      ),
      when(evictedMs, (ms) => notice("info", evicted(ms))),
      when(entries.length, () => card("Purges and deletions", list(broker, entries))),
      when(removed.length, () => card("Expired and discarded messages", removedList(broker, removed, horizon))),
      when(
        !entries.length && !removed.length,
        () => html`<div class="card">${empty("The trash is empty", "There is nothing to undo.")}</div>`,
      ),
    ];
  }
}

/**
 * @param {Broker} broker
 * @param {Place[]} places
 * @param {string} horizon
 */
function removedList(broker, places, horizon) {
  /** @param {Place} place */
  const undo = (place) => {
    const { name, kind, messages } = place;
    const extent = `This brings back ${plural(messages, `${kind} message`)}.`;
    return button(
      "Undo",
      () => openOnPlaces({ broker, name, kind, places: [place], horizon }, "Undo", {}, extent),
      "link",
    );
  };
  return table(places, ({ id }) => id, [
    {
      title: "Name",
      style: "lead",
      cell: (place) => (hasRole(broker, "read") && !isInEntry(place) && !place.ofTopic ? placeLink(place) : place.name),
    },
    { title: "What", cell: what },
    { title: "Namespace", style: "wide", cell: ({ namespace }) => namespace ?? NONE },
    { title: "Messages", style: "numeric", cell: ({ messages }) => number(messages) },
    {
      title: "Actions",
      style: "tight unlabelled",
      cell: (place) =>
        broker.allowsChanges && !place.ofTopic ? html`<div class="row-actions">${undo(place)}</div>` : NONE,
    },
  ]);
}

/** @param {Place} place */
function what(place) {
  if (place.ofTopic) return `${PLACES[place.kind]} in a topic; cmq export saves them`;
  return `${PLACES[place.kind]}${isInEntry(place) ? ", and purged or deleted" : ""}`;
}

/**
 * Whether a purge or deletion has taken the place along, so that its queue may be gone.
 * @param {Place} place
 */
function isInEntry({ entry }) {
  return typeof entry === "number";
}

/** @param {Place} place */
function placeLink({ name, kind }) {
  const [topic, subscription] = name.split("/");
  const page = subscription ? parkedHref({ topic, name: subscription }) : queueHref(name);
  return html`<a href=${withQuery(page, { place: kind })}>${name}</a>`;
}

/**
 * @param {Broker} broker
 * @param {TrashEntry[]} entries
 */
function list(broker, entries) {
  const { nowMs } = broker;
  return table(entries, ({ id }) => id, [
    { title: "Name", style: "lead", cell: ({ name, alias }) => alias ?? name },
    { title: "What", cell: ({ kind }) => KINDS[kind] ?? kind },
    { title: "Namespace", style: "wide", cell: ({ namespace }) => namespace ?? NONE },
    { title: "Messages", style: "numeric", cell: ({ messages }) => number(messages) },
    { title: "Size", style: "numeric wide", cell: (entry) => bytes(entry.bytes) },
    { title: `Removed (${zone(nowMs)})`, style: "numeric", cell: ({ removedMs }) => shortTime(removedMs, nowMs) },
    {
      title: "Time left",
      style: "numeric",
      cell: ({ returning, untilMs }) => (returning ? badge("Returning") : duration(Math.max(untilMs - nowMs, 0))),
    },
    {
      title: "Actions",
      style: "tight unlabelled",
      cell: (entry) => (broker.allowsChanges && !entry.returning ? actions(broker, entry, entries) : NONE),
    },
  ]);
}

/**
 * @param {Broker} broker
 * @param {TrashEntry} entry
 * @param {TrashEntry[]} all
 */
function actions(broker, entry, all) {
  const { id, name, namespace } = entry;
  const older = all.filter((it) => it.name === name && it.namespace === namespace && it.id < id && !it.returning);
  return html`<div class="row-actions">
    ${button("Undo", () => openUndo(broker, entry, older), "link")}
    ${when(hasRole(broker, "admin"), () => button("Erase", () => openErase(broker, entry), "link danger"))}
  </div>`;
}

/**
 * @param {Broker} broker
 * @param {TrashEntry} entry
 * @param {TrashEntry[]} older The earlier entries of the same queue, newest first.
 */
function openUndo(broker, { id, kind, name, alias, messages }, older) {
  const isQueueGone = kind === "deleted_queue";
  const earlier = older.map((it) => `${plural(it.messages, "message")} from ${shortTime(it.removedMs, broker.nowMs)}`);
  const advice = `The trash also has ${earlier.join(", and ")}. To keep the order of each message group, undo the oldest first.`;
  openAction({
    title: `Undo the ${kind === "purged_queue" ? "purge" : "deletion"} of ${alias ?? name} on ${broker.name}`,
    verb: "Undo",
    view: () =>
      html`<p>
          This brings back <strong>${plural(messages, "message")}</strong>, and consumers get them again.
          ${isQueueGone ? "If a new queue has the name, they" : "They"} go behind what has arrived since.
        </p>
        ${when(older.length > 0, () => notice("warning", advice))}
        ${when(isQueueGone && !broker.namespace, () => field("New name", "newName", { placeholder: name }))}`,
    async run({ newName = "" }) {
      /** @type {Undone} */
      const undone = await change("POST", path`trash/${String(id)}/undo`, { newName: newName.trim() || undefined });
      const count = plural(undone.messages, "message");
      return undone.restored ? `Restored ${undone.name} with ${count}.` : `Returning ${count} to ${undone.name}.`;
    },
  });
}

/**
 * @param {Broker} broker
 * @param {TrashEntry} entry
 */
function openErase(broker, { id, name: stored, alias, messages }) {
  const name = alias ?? stored;
  openAction({
    title: `Erase messages of ${name} on ${broker.name}`,
    verb: "Erase",
    destructive: true,
    view: () =>
      html`<p>This erases <strong>${plural(messages, "message")}</strong> from the trash. It cannot be undone.</p>
        ${confirmationField(name)}`,
    async run(values) {
      checkConfirmation(name, values);
      await change("DELETE", path`trash/${String(id)}`);
      return `Erased ${plural(messages, "message")}.`;
    },
  });
}
