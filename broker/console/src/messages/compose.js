// The dialogs that send to a queue and publish to a topic.

/** @import { Message, PublishResponse, Queue, Replaced, SendResults, Topic } from "../types.js" */
/** @import { Values } from "../ui/form.js" */
/** @import { Scope } from "./actions.js" */
import { ApiError, change, path } from "../core/api.js";
import { plural } from "../core/format.js";
import { html, redraw, repeat } from "../core/screen.js";
import { openAction } from "../ui/dialog.js";
import { commaList, field } from "../ui/form.js";
import { icon } from "../ui/icons.js";
import { button, iconButton, notice, when } from "../ui/widgets.js";
import { Lines } from "./lines.js";

export const EXAMPLE_BODY = '{"order": 1, "item": "espresso"}';

/** `crypto.randomUUID` is missing on pages that come over plain HTTP from another machine. */
export function randomId() {
  return crypto.getRandomValues(new BigUint64Array(1))[0].toString(16);
}

/**
 * Returns the id of the new message.
 * @param {string} queueName
 * @param {object} message
 */
export async function send(queueName, message) {
  /** @type {SendResults} */
  const { results } = await change("POST", path`queues/${queueName}/messages`, { messages: [message] });
  if ("error" in results[0]) throw new ApiError(results[0].error);
  return results[0].sent.id;
}

/**
 * @param {Queue} queue
 * @param {() => void} onChange
 * @param {Message} [original] The message to start from.
 */
export function openSend(queue, onChange, original) {
  const draft = new Draft(original);
  const isFifo = queue.kind === "fifo";
  const suggestedId = randomId();
  openAction({
    title: original ? "Send a copy" : "Send a message",
    verb: "Send",
    view: () =>
      html`${draft.view()}
        <div class="fields">
          ${field("Queue", "to", { value: original?.givenUp?.by ?? queue.name, required: true })}
          ${field("Message group", "group", { value: original?.group, required: isFifo })}
          ${
            isFifo
              ? field("Deduplication ID", "deduplicationId", { value: suggestedId })
              : field("Delay (s)", "delay", { type: "number" })
          }
        </div>
        ${when(original, () => notice("info", `The original stays in ${queue.name}.`))}`,
    async run({ to, group, deduplicationId, delay }) {
      await send(to.trim(), {
        ...draft.content,
        group: group || undefined,
        deduplicationId: deduplicationId || undefined,
        delaySeconds: delay ? Number(delay) : undefined,
      }).finally(onChange);
      return `Sent to ${to}.`;
    },
  });
}

/**
 * @param {Scope} scope
 * @param {Message} original
 */
export function openReplace({ broker, queue, onChange }, original) {
  const draft = new Draft(original);
  const { givenUp, origin, decoded, ref } = original;
  const source = origin ? `${origin.topic}/${origin.alias ?? origin.subscription}` : givenUp ? givenUp.by : queue.name;
  openAction({
    title: `Replace a message of ${queue.name} on ${broker.name}`,
    verb: "Replace",
    view: () =>
      html`${when(decoded, ({ encodings }) => notice("warning", `This is the stored body. Keep its encodings: ${encodings.join(", ")}.`))}
        ${draft.view()} ${field("Destination", "to", { placeholder: source ?? "A queue", required: !source })}
        <p class="muted">
          The edited message is sent, and then the original is deleted. It keeps its group and trace header, gets a new
          ID, and goes to the end of the queue.
        </p>`,
    async run(values) {
      const { body, attributes } = draft.content;
      /** @type {Replaced} */
      const { to, alias, warning } = await change("POST", path`queues/${queue.name}/messages/${ref}/replace`, {
        body,
        attributes: draft.hasOtherAttributes ? attributes : undefined,
        to: values.to.trim() || undefined,
      });
      onChange();
      return `Sent to ${alias ?? to}. ${warning ?? "The original is deleted."}`;
    },
  });
}

/**
 * @param {Topic} topic
 * @param {string[]} [tags]
 */
export function routingField({ filterType }, tags) {
  return filterType === "Tags"
    ? field("Tags, separated by commas", "tags", { value: tags?.join(", ") })
    : field("Routing key", "routingKey");
}

/**
 * What was typed in the `routingField`, as part of a publish.
 * @param {Values} values
 */
export function routing({ tags, routingKey }) {
  return { tags: tags ? commaList(tags) : undefined, routingKey: routingKey || undefined };
}

/**
 * @param {Topic} topic
 * @param {() => void} onChange
 */
export function openPublish(topic, onChange) {
  const { name, fifo } = topic;
  const draft = new Draft();
  const fields = fifo
    ? [
        field("Message group", "group", { required: true }),
        field("Deduplication ID", "deduplicationId", { value: randomId() }),
      ]
    : routingField(topic);
  openAction({
    title: `Publish to ${name}`,
    verb: "Publish",
    view: () =>
      html`${draft.view()}
        <div class="fields">${field("Subject", "subject")}${fields}</div>`,
    async run(options) {
      /** @type {PublishResponse} */
      const { matched } = await change("POST", path`topics/${name}/messages`, {
        ...draft.content,
        ...Object.fromEntries(Object.entries(options).filter(([, value]) => value)),
        ...routing(options),
      }).finally(onChange);
      return `Published to ${plural(matched, "subscription")}.`;
    },
  });
}

/** @typedef {{ name: string, type: string, value: Lines }} DraftAttribute */

/** A body and its attributes. Form fields normalize line breaks, so a field is read only when it is edited. */
export class Draft {
  #body;
  /** @type {Set<DraftAttribute>} */
  #attributes;
  #firstAttributes;

  /** @param {Pick<Message, "body" | "attributes">} [original] */
  constructor({ body, attributes = [] } = {}) {
    this.#body = new Lines(body && "text" in body ? body.text : EXAMPLE_BODY);
    this.#attributes = new Set(attributes.map(({ name, type, value }) => ({ name, type, value: new Lines(value) })));
    this.#firstAttributes = JSON.stringify(this.content.attributes);
  }

  get content() {
    const attributes = [...this.#attributes].map(({ name, type, value }) => ({ name, type, value: value.text }));
    return { body: { text: this.#body.text }, attributes };
  }

  get hasOtherAttributes() {
    return JSON.stringify(this.content.attributes) !== this.#firstAttributes;
  }

  view(rows = 8, { mayBeEmpty = false } = {}) {
    const add = () => {
      this.#attributes.add({ name: "", type: "String", value: new Lines("") });
      redraw();
    };
    return html`<label class="field"
        >Body<textarea
          rows=${rows}
          ?required=${!mayBeEmpty}
          spellcheck="false"
          .value=${this.#body.shown}
          @input=${writeLines(this.#body)}
        ></textarea>
      </label>
      ${repeat(
        this.#attributes,
        (attribute) => attribute,
        (attribute) => this.#attributeRow(attribute),
      )}
      <div>${button([icon("plus"), "Add attribute"], add, "link")}</div>`;
  }

  /** @param {DraftAttribute} attribute */
  #attributeRow(attribute) {
    const remove = () => {
      this.#attributes.delete(attribute);
      redraw();
    };
    const inputs = /** @type {const} */ (["name", "type"]).map(
      (key) =>
        html`<input
          required
          aria-label="Attribute ${key}"
          placeholder=${key}
          .value=${attribute[key]}
          @input=${writeTo(attribute, key)}
        />`,
    );
    const value = html`<textarea
      required
      rows=${Math.min(attribute.value.shown.split("\n").length, 4)}
      aria-label="Attribute value"
      placeholder="value"
      spellcheck="false"
      .value=${attribute.value.shown}
      @input=${writeLines(attribute.value)}
    ></textarea>`;
    return html`<div class="attribute">${inputs}${value}${iconButton("close", "Remove attribute", remove)}</div>`;
  }
}

/**
 * An input listener for a textarea.
 * @param {Lines} lines
 * @returns {(event: { target: HTMLTextAreaElement }) => void}
 */
function writeLines(lines) {
  return ({ target }) => lines.edit(target);
}

/**
 * An input listener that stores the field's value.
 * @template {string} Key
 * @param {Record<NoInfer<Key>, string>} model
 * @param {Key} key
 * @returns {(event: { target: HTMLInputElement }) => void}
 */
function writeTo(model, key) {
  return ({ target }) => {
    model[key] = target.value;
  };
}
