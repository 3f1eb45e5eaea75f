// The places in which a queue, topic or subscription has messages. The address's parameter `place` chooses a kind.

/** @import { Query } from "../core/api.js" */
/** @import { Place, Places, Queue, Subscription, Topic } from "../types.js" */
/** @typedef {Queue | Subscription | Topic} Owner */
/** @typedef {Place["kind"]} Kind */
import { get, path } from "../core/api.js";
import { number } from "../core/format.js";
import { route, setParams } from "../core/route.js";
import { html, nothing } from "../core/screen.js";

/** @type {Record<Kind, string>} */
export const KINDS = {
  topic: "Topic",
  archive: "Archive",
  backlog: "Backlog",
  parked: "Parked",
  queue: "Queue",
  history: "Rewind history",
  expired: "Expired",
  discarded: "Discarded",
  trash: "Purged or deleted",
  other: "Other",
};

/**
 * The kinds that are always offered, of which the first is the default, and those that are offered while they hold messages.
 * @param {Owner} owner
 * @returns {[Kind[], Kind[]]}
 */
function kindsOf(owner) {
  if ("counts" in owner) return [["queue"], ["history", "expired", "discarded", "trash"]];
  return "topic" in owner
    ? [
        ["parked", "backlog"],
        ["expired", "discarded", "trash"],
      ]
    : [["archive"], []];
}

/** @param {Owner} owner */
export function currentKind(owner) {
  const kinds = kindsOf(owner).flat();
  return kinds.find((kind) => kind === route().params.place) ?? kinds[0];
}

/** @param {Owner} owner */
export function ownerName(owner) {
  return "topic" in owner ? `${owner.topic}/${owner.alias ?? owner.name}` : owner.name;
}

/**
 * @param {Query} [scope]
 * @returns {Promise<Places>}
 */
export function listPlaces(scope) {
  return get("places", scope);
}

/** @param {Owner} owner */
export function placesOf(owner) {
  if ("counts" in owner) return listPlaces({ queue: owner.name });
  return listPlaces("topic" in owner ? { subscription: `${owner.topic}/${owner.name}` } : { topic: owner.name });
}

/**
 * @param {Place[]} places
 * @param {Kind} kind
 */
export function ofKind(places, kind) {
  return places.filter((place) => place.kind === kind);
}

/** @param {Place[]} places */
export function messagesIn(places) {
  return places.reduce((sum, { messages }) => sum + messages, 0);
}

/**
 * The lists of the admin API that have the messages of one kind, the oldest first.
 * @param {Owner} owner
 * @param {Kind} kind
 * @param {Place[]} places
 */
export function listsOf(owner, kind, places) {
  if (kind === "queue") return [path`queues/${owner.name}/messages`];
  return ofKind(places, kind).map(({ id }) => path`places/${id}/messages`);
}

/**
 * @param {Owner} owner
 * @param {Place[]} places
 */
export function placeChooser(owner, places) {
  const current = currentKind(owner);
  const [always, others] = kindsOf(owner);
  const kinds = [...always, ...others.filter((kind) => kind === current || ofKind(places, kind).length)];
  if (kinds.length === 1) return nothing;
  /** @param {Kind} kind */
  const choose = (kind) =>
    setParams({ place: kind === always[0] ? null : kind, state: null, message: null, ref: null });
  return html`<div class="places">
    <div class="segments" role="group" aria-label="Place">
      ${kinds.map(
        (kind) =>
          html`<button type="button" aria-pressed=${kind === current} @click=${() => choose(kind)}>
            ${KINDS[kind]} (${number(messagesIn(ofKind(places, kind)))})
          </button>`,
      )}
    </div>
  </div>`;
}
