// Redrives and purges of the copies that subscriptions gave up. The broker does one bounded step for each call.

/** @import { Query } from "../core/api.js" */
/** @import { Broker, CopiesDone, Subscription } from "../types.js" */
/** @import { Job } from "../ui/dialog.js" */
import { change, errorText, path, withQuery } from "../core/api.js";
import { number, plural } from "../core/format.js";
import { html } from "../core/screen.js";
import { openAction } from "../ui/dialog.js";
import { checkConfirmation, confirmationField, field } from "../ui/form.js";
import { when } from "../ui/widgets.js";

/**
 * @typedef {object} Selection Parked copies of one subscription.
 * @property {Broker} broker
 * @property {Subscription} subscription
 * @property {{ id?: string, search?: string }} query
 * @property {() => void} onChange
 */

/** @param {Subscription} subscription */
export function parkedPath({ topic, name }) {
  return path`topics/${topic}/subscriptions/${name}/parked`;
}

export function rateField() {
  return field("Messages a second", "rate", { type: "number", placeholder: "As fast as possible, or 1 to 500" });
}

/** @param {Selection} selection */
export function openRedriveParked({ broker, subscription, query, onChange }) {
  openAction({
    title: `Redrive ${subscription.topic}/${subscription.alias ?? subscription.name} on ${broker.name}`,
    verb: "Redrive",
    view: () =>
      html`<p>
          This sends <strong>${extent(subscription, query)}</strong> again, to this subscriber alone. Keep this page
          open meanwhile.
        </p>
        ${when(!query.id, rateField)}`,
    run: ({ rate }, job) =>
      runSteps(`${parkedPath(subscription)}/redrive`, { ...query, rate }, "Sent back", job).finally(onChange),
  });
}

/** @param {Selection} selection */
export function openPurgeParked({ broker, subscription, query, onChange }) {
  const [topic, name] = [subscription.topic, subscription.alias ?? subscription.name];
  openAction({
    title: `Purge ${topic}/${name} on ${broker.name}`,
    verb: "Purge",
    destructive: true,
    view: () =>
      html`<p>This deletes <strong>${extent(subscription, query)}</strong>. It cannot be undone.</p>
        ${when(!query.id, () => confirmationField(name))}`,
    async run(values, job) {
      if (!query.id) checkConfirmation(name, values);
      // The confirmation does not cover what was parked while the dialog was open.
      const confirmed = query.id ? query : { ...query, sent_before: broker.nowMs + 1 };
      return runSteps(`${parkedPath(subscription)}/purge`, confirmed, "Purged", job).finally(onChange);
    },
  });
}

/**
 * Sends the dead letters in a queue back to their subscriptions.
 * @param {string} queueName
 * @param {string} rate
 * @param {Job} job
 */
export function redriveDeadCopies(queueName, rate, job) {
  return runSteps(path`queues/${queueName}/copies/redrive`, { rate }, "Sent back", job);
}

/**
 * @param {Subscription} subscription
 * @param {Selection["query"]} query
 */
function extent({ parked }, { id, search }) {
  return search ? `all parked messages that contain “${search}”` : plural(id ? 1 : parked, "parked message");
}

/**
 * @param {string} resource
 * @param {Query} query
 * @param {string} participle Begins the sentence that is returned.
 * @param {Job} job
 */
export async function runSteps(resource, query, participle, { signal, report }) {
  let [done, kept] = [0, 0];
  const progress = () => `${participle} ${plural(done, "message")}.`;
  do {
    if (signal.aborted) return `Stopped. ${progress()}`;
    report(progress());
    /** @type {CopiesDone} */
    const step = await change("POST", withQuery(resource, query)).catch((cause) => {
      throw new Error(`${progress()} Last error: ${errorText(cause)}`, { cause });
    });
    done += step.done;
    kept += step.kept;
    query = { ...query, cursor: step.cursor, sent_before: step.sentBeforeMs };
  } while (query.cursor);
  return kept
    ? `${progress()} ${number(kept)} stayed: they are corrupt, not ready or behind a message in flight, or their destination is full or gone.`
    : progress();
}
