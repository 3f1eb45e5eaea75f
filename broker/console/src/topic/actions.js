// Changes of topics and subscriptions. One that an object declares takes only a replay.

/** @import { Broker, Subscription, Topic } from "../types.js" */
import { change, mayManage, mayPause, path, withQuery } from "../core/api.js";
import { number, plural } from "../core/format.js";
import { topicHref } from "../core/route.js";
import { html } from "../core/screen.js";
import { openAction } from "../ui/dialog.js";
import { checkConfirmation, confirmationField, field, select } from "../ui/form.js";
import { prospect } from "../ui/prospect.js";
import { usersNotice } from "../ui/users.js";
import { attempt } from "../ui/toast.js";
import { button, notice, when } from "../ui/widgets.js";
import { FilterFields } from "./filter.js";
import { replayActions } from "./replay.js";

const FORMATS = { Raw: "As published", Sns: "SNS envelope", Cmq: "CMQ notification" };

export function openCreateTopic() {
  openAction({
    title: "Create a topic",
    verb: "Create",
    view: () =>
      html`${field("Name", "name", { required: true })}
        <p class="muted">A name that ends in <code>.fifo</code> makes a FIFO topic.</p>
        ${select("CMQ subscriptions filter by", "filterType", { Tags: "Tags", RoutingKey: "Routing key" })}`,
    async run({ name, filterType }) {
      /** @type {Topic} */
      const topic = await change("PUT", path`topics/${name.trim()}`, { filterType });
      location.hash = topicHref(topic.name);
      return `Created ${topic.name}.`;
    },
  });
}

/**
 * @param {Broker} broker
 * @param {Topic} topic
 */
export function openDeleteTopic(broker, { name, subscriptions, archived }) {
  const users = usersNotice(path`topics/${name}`);
  openAction({
    title: `Delete ${name} on ${broker.name}`,
    verb: "Delete",
    destructive: true,
    view: () =>
      html`${users()}
        <p>
          This deletes the topic and <strong>${plural(subscriptions, "subscription")}</strong>, with their backlogs and
          parked messages. Subscribed queues still get what waits for them.
        </p>
        ${prospect(broker, subscriptions > 0)}
        ${when(archived, ({ messages }) => notice("warning", `Its archive, with ${plural(messages, "message")}, is deleted for good.`))}
        ${confirmationField(name)}`,
    async run(values) {
      checkConfirmation(name, values);
      // The broker keeps messages that were archived while the dialog named none.
      const archive = archived && (archived.messages > 0 ? "delete" : "delete_if_empty");
      await change("DELETE", withQuery(path`topics/${name}`, { force: subscriptions > 0, archive }));
      location.hash = "#/topics";
      return `Deleted ${name}.`;
    },
  });
}

/** @param {Topic} topic */
export function openSubscribe(topic) {
  const filter = new FilterFields(topic, "All messages");
  openAction({
    title: `Subscribe to ${topic.name}`,
    verb: "Subscribe",
    view: () =>
      html`${field("Name", "name", { required: true })}
        ${field("Queue or URL", "endpoint", { required: true, placeholder: "The name of a queue, or https://…" })}
        <div class="fields">
          ${select("Format", "format", FORMATS)}
          ${field("Dead-letter queue", "deadLetterQueue", { placeholder: "None" })}
        </div>
        ${filter.view()}`,
    async run(values) {
      const endpoint = values.endpoint.trim();
      await change("PUT", path`topics/${topic.name}/subscriptions/${values.name.trim()}`, {
        target: isUrl(endpoint) ? { http: { url: endpoint } } : { queue: endpoint },
        format: values.format,
        filter: filter.read(values),
        deadLetterQueue: values.deadLetterQueue.trim() || undefined,
      });
      return `Subscribed ${values.name}.`;
    },
  });
}

/** @param {string} endpoint */
export function isUrl(endpoint) {
  return endpoint.includes("://");
}

/**
 * @param {Broker} broker
 * @param {Topic} parent
 * @param {Subscription} subscription
 */
export function subscriptionActions(broker, parent, subscription) {
  const { topic, name, paused, pausedByBroker } = subscription;
  const verb = paused ? "Resume" : "Pause";
  const toggle = () => attempt(() => change("POST", path`topics/${topic}/subscriptions/${name}/${verb.toLowerCase()}`));
  return html`<div class="row-actions">
    ${replayActions(broker, parent, subscription)}
    ${when(mayPause(broker, subscription) && !pausedByBroker, () => button(verb, toggle, "link"))}
    ${when(mayManage(broker, subscription), () => button("Delete", () => openUnsubscribe(broker, subscription), "link danger"))}
  </div>`;
}

/**
 * @param {Broker} broker
 * @param {Subscription} subscription
 */
function openUnsubscribe(broker, { topic, name, alias, backlog, parked }) {
  const shown = alias ?? name;
  // Without `force` the broker refuses to delete messages that arrive while the dialog says that there are none.
  const force = backlog + parked > 0;
  openAction({
    title: `Delete ${topic}/${shown} on ${broker.name}`,
    verb: "Delete",
    destructive: true,
    view: () =>
      html`<p>
          This deletes the subscription, with
          <strong>a backlog of ${number(backlog)} and ${plural(parked, "parked message")}</strong>.
        </p>
        ${prospect(broker, force)} ${when(force, () => confirmationField(shown))}`,
    async run(values) {
      if (force) checkConfirmation(shown, values);
      await change("DELETE", withQuery(path`topics/${topic}/subscriptions/${name}`, { force }));
      return `Deleted ${shown}.`;
    },
  });
}
