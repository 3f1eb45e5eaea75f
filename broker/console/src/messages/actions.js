// Dialogs that act on one message, or on a selection of any size.

/** @import { Broker, Message, Place, Queue, Selection } from "../types.js" */
/** @import { Kind, Owner } from "./places.js" */
/** @typedef {{ broker: Broker, queue: Queue, onChange: () => void }} Scope */
/** @typedef {{ broker: Broker, owner: Owner, kind: Kind, onChange: () => void }} Target */
/** @typedef {keyof typeof ACTIONS} Verb */
import { change, path } from "../core/api.js";
import { hasRole } from "../core/person.js";
import { html } from "../core/screen.js";
import { openAction } from "../ui/dialog.js";
import { checkConfirmation, confirmationField, field } from "../ui/form.js";
import { discardProspect } from "../ui/prospect.js";
import { attempt } from "../ui/toast.js";
import { button, when } from "../ui/widgets.js";
import { KINDS, ofKind, ownerName, placesOf } from "./places.js";
import { runSteps } from "./steps.js";

export const ACTIONS = /** @type {const} */ ({
  Redrive: {
    operation: "move",
    done: "Moved",
    effect:
      "Each message goes back to the queue or subscription that it came from. Its receive count and retention start again.",
  },
  Undo: {
    operation: "move",
    done: "Brought back",
    effect: "Each message goes behind those that wait, with a new retention, and is delivered again.",
  },
  Move: {
    operation: "move",
    done: "Moved",
    effect: "Each message goes to the end of another queue. Its receive count and retention start again.",
  },
  "Make ready": {
    operation: "ready",
    done: "Made ready",
    effect:
      "A delay or visibility timeout ends now. If a consumer still works on a message, it may be processed twice.",
  },
  Delete: { operation: "delete", done: "Deleted", effect: "No consumer will receive a deleted message." },
  Erase: { operation: "erase", done: "Erased", effect: "Nothing brings an erased message back." },
});

/** The calls that find a message of a queue by its ref, without a walk. */
const CALLS = /** @type {const} */ ({
  Redrive: ["POST", "/redrive"],
  "Make ready": ["POST", "/return"],
  Delete: ["DELETE", ""],
});

export function rateField() {
  return field("Messages a second", "rate", { type: "number", placeholder: "As fast as possible, or 1 to 500" });
}

/**
 * What the caller may do to such messages.
 * @param {Target} target
 * @param {Message[]} messages
 * @returns {Verb[]}
 */
export function verbsFor({ broker, owner, kind }, messages) {
  if (!broker.allowsChanges) return [];
  const isDeadLetterQueue = "deadLetterSources" in owner && owner.deadLetterSources.length > 0;
  const isHeld = ["queue", "backlog", "parked"].includes(kind);
  const suits = {
    Redrive: kind === "parked" || (kind === "queue" && (isDeadLetterQueue || messages.some(({ origin }) => origin))),
    Undo: !isHeld && kind !== "archive",
    Move: kind !== "archive",
    "Make ready": isHeld && messages.some(({ state }) => state !== "ready"),
    Delete: isHeld,
    Erase: !isHeld && hasRole(broker, "admin") && broker.showsBodies,
  };
  return /** @type {Verb[]} */ (Object.keys(suits)).filter((verb) => suits[verb]);
}

/**
 * @param {Verb} verb
 * @param {string} which The object of the verb, such as "selected". It is empty for the open message.
 * @param {() => unknown} open
 */
export function verbButton(verb, which, open) {
  const label = verb.split(" ").toSpliced(1, 0, which).filter(Boolean).join(" ");
  return button(label, open, `${which ? "link" : ""} ${isDestructive(verb) ? "danger" : ""}`);
}

/**
 * @param {Scope} scope
 * @param {keyof typeof CALLS} verb
 * @param {Message} message
 */
export function openOnMessage({ broker, queue, onChange }, verb, { ref }) {
  const [method, suffix] = CALLS[verb];
  openAction({
    title: `${verb}: 1 message of ${queue.name} on ${broker.name}`,
    verb,
    destructive: isDestructive(verb),
    view: () => effect(broker, verb),
    async run() {
      await change(method, path`queues/${queue.name}/messages/${ref}` + suffix).finally(onChange);
      return `${ACTIONS[verb].done} 1 message.`;
    },
  });
}

/**
 * @param {Target} target
 * @param {Verb} verb
 * @param {Selection} selection
 * @param {string} extent A sentence about what it selects.
 */
export function openOnSelection({ broker, owner, kind, onChange }, verb, selection, extent) {
  return attempt(async () => {
    // The confirmation does not cover what arrives while the dialog is open.
    const { places, horizon } = await placesOf(owner);
    const name = ownerName(owner);
    openOnPlaces({ broker, name, kind, places: ofKind(places, kind), horizon, onChange }, verb, selection, extent);
  });
}

/**
 * @param {{ broker: Broker, name: string, kind: Kind, places: Place[], horizon: string, onChange?: () => void }} target
 * @param {Verb} verb
 * @param {Selection} selection
 * @param {string} extent
 */
export function openOnPlaces({ broker, name, kind, places, horizon, onChange }, verb, selection, extent) {
  const isUnseen = !selection.ids;
  const needsName = isUnseen && isDestructive(verb);
  const destination = verb === "Move" ? { required: true } : { placeholder: "Where each came from" };
  openAction({
    title: `${verb}: ${name}${kind === "queue" ? "" : ` (${KINDS[kind].toLowerCase()})`} on ${broker.name}`,
    verb,
    destructive: isDestructive(verb),
    view: () =>
      html`<p>${extent} ${when(isUnseen, () => "Keep this page open meanwhile.")}</p>
        ${effect(broker, verb)}
        ${when(
          ACTIONS[verb].operation === "move",
          () =>
            html`<div class="fields">
              ${when(isUnseen, rateField)}${when(verb !== "Undo", () => field("Destination", "to", destination))}
            </div>`,
        )}
        ${when(needsName, () => confirmationField(name))}`,
    async run(values, job) {
      if (needsName) checkConfirmation(name, values);
      const to = values.to?.trim() || undefined;
      if (verb === "Move" && !to) throw new Error("Nothing was moved: name a queue as the destination.");
      const step = { selection, horizon, to, rate: values.rate ? Number(values.rate) : undefined };
      return runSteps(places, ACTIONS[verb], step, job).finally(onChange);
    },
  });
}

/** @param {Verb} verb */
function isDestructive(verb) {
  return verb === "Delete" || verb === "Erase";
}

/**
 * @param {Broker} broker
 * @param {Verb} verb
 */
function effect(broker, verb) {
  return html`<p>${ACTIONS[verb].effect} ${when(verb === "Delete", () => discardProspect(broker))}</p>`;
}
