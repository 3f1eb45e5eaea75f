// Dialogs that create, change and delete the queues that no object declares.

/** @import { Broker, Queue } from "../types.js" */
/** @import { Values } from "../ui/form.js" */
import { change, path, withQuery } from "../core/api.js";
import { duration, number, plural } from "../core/format.js";
import { queueHref } from "../core/route.js";
import { html, redraw } from "../core/screen.js";
import { backlog } from "../core/traffic.js";
import { openAction } from "../ui/dialog.js";
import { checkConfirmation, confirmationField, field } from "../ui/form.js";
import { prospect } from "../ui/prospect.js";
import { usersNotice } from "../ui/users.js";
import { notice, when } from "../ui/widgets.js";

const DEFAULTS = { visibilityTimeoutSeconds: 30, retentionSeconds: 345_600, delaySeconds: 0 };
const DEFAULT_RECEIVES = 5;

export function openCreate(suggestedName = "") {
  openAction({
    title: "Create a queue",
    verb: "Create",
    view: () =>
      html`${field("Name", "name", { value: suggestedName, required: true })}
        <p class="muted">A name that ends in <code>.fifo</code> makes a FIFO queue.</p>
        ${settingsFields(DEFAULTS, null)}`,
    async run(values) {
      const { deadLetter, ...settings } = readSettings(values);
      /** @type {Queue} */
      const queue = await change("PUT", path`queues/${values.name.trim()}`, {
        ...settings,
        deadLetter: deadLetter ?? undefined,
      });
      location.hash = queueHref(queue.name);
      return `Created ${queue.name}.`;
    },
  });
}

/**
 * @param {Broker} broker
 * @param {Queue} queue
 */
export function openChange(broker, queue) {
  const { name, attributes, deadLetter, counts, retentionInForceSeconds, deadLetterSources } = queue;
  let retention = attributes.retentionSeconds;
  // Dead letters and returned messages come in any order of age, so older ones may be out of sight.
  const mayHideOlder = backlog(counts) > 1 && (deadLetterSources.length > 0 || retentionInForceSeconds > retention);
  const expires = () =>
    retention < attributes.retentionSeconds &&
    retention > 0 &&
    (mayHideOlder || retention * 1000 <= (counts.oldestAgeMs ?? 0));
  /** @param {{ target: HTMLInputElement }} event */
  const follow = ({ target }) => {
    if (target.name === "retention") retention = Number(target.value);
    redraw();
  };
  openAction({
    title: `Change ${name} on ${broker.name}`,
    verb: "Save",
    view: () =>
      html`<div class="stack" @input=${follow}>${settingsFields(attributes, deadLetter)}</div>
        ${when(expires(), () => [
          notice(
            "warning",
            `This drops the messages that are older, for good. The oldest was sent ${mayHideOlder ? "at least " : ""}${duration(counts.oldestAgeMs)} ago, and ${duration(retentionInForceSeconds * 1000)} are in force.`,
          ),
          confirmationField(name),
        ])}`,
    async run(values) {
      if (expires()) checkConfirmation(name, values);
      const { deadLetter: policy, ...settings } = readSettings(values, deadLetter);
      // What was not edited is not sent, so that it undoes no change that somebody made meanwhile.
      const edited = Object.entries(settings).filter(([key, value]) => value !== Reflect.get(attributes, key));
      const isSamePolicy =
        policy?.queueRef.name === (deadLetter?.queue ?? undefined) &&
        policy?.maxReceiveCount === (deadLetter?.maxReceiveCount ?? undefined);
      await change("PATCH", withQuery(path`queues/${name}`, { force: expires() }), {
        ...Object.fromEntries(edited),
        deadLetter: isSamePolicy ? undefined : policy,
      });
      return `Changed ${name}.`;
    },
  });
}

/**
 * @param {Broker} broker
 * @param {() => Queue} current The counts in the dialog follow the polls.
 */
export function openDelete(broker, current) {
  const { name } = current();
  const users = usersNotice(path`queues/${name}`);
  openAction({
    title: `Delete ${name} on ${broker.name}`,
    verb: "Delete",
    destructive: true,
    view() {
      const { counts } = current();
      return html`${users()}
        <p>
          This deletes the queue with <strong>${plural(backlog(counts), "message")}</strong>, ${number(counts.inFlight)}
          of them in flight.
        </p>
        ${prospect(broker, backlog(counts) > 0)} ${confirmationField(name)}`;
    },
    async run(values) {
      checkConfirmation(name, values);
      // Without `force` the broker refuses to delete messages that arrive while the dialog says that there are none.
      await change("DELETE", withQuery(path`queues/${name}`, { force: backlog(current().counts) > 0 }));
      location.hash = "#/queues";
      return `Deleted ${name}.`;
    },
  });
}

/**
 * @param {typeof DEFAULTS} settings
 * @param {Queue["deadLetter"]} policy
 */
function settingsFields({ visibilityTimeoutSeconds, retentionSeconds, delaySeconds }, policy) {
  const age = policy?.maxTimeToLiveSeconds;
  const receives = age
    ? { placeholder: `At an age of ${duration(age * 1000)}` }
    : { value: policy?.maxReceiveCount ?? DEFAULT_RECEIVES, required: true };
  return html`<div class="fields">
      ${field("Visibility timeout (s)", "timeout", { type: "number", value: visibilityTimeoutSeconds, required: true })}
      ${field("Retention (s)", "retention", { type: "number", value: retentionSeconds, required: true })}
      ${field("Delay (s)", "delay", { type: "number", value: delaySeconds, required: true })}
    </div>
    <div class="fields">
      ${field("Dead-letter queue", "target", { value: policy?.queue, placeholder: "None" })}
      ${field("After receives", "receives", { type: "number", ...receives })}
    </div>`;
}

/**
 * Fields of a Queue's spec.
 * @param {Values} values
 * @param {Queue["deadLetter"]} [before] Its age limit stays, unless a number of receives is given.
 */
function readSettings({ timeout, retention, delay, target, receives }, before) {
  const policy = {
    queueRef: { name: target.trim() },
    maxReceiveCount: receives ? Number(receives) : undefined,
    maxTimeToLiveSeconds: receives ? undefined : before?.maxTimeToLiveSeconds,
  };
  return {
    visibilityTimeoutSeconds: Number(timeout),
    retentionSeconds: Number(retention),
    delaySeconds: Number(delay),
    deadLetter: policy.queueRef.name ? policy : null,
  };
}
