/** @import { Decoded, Message, Origin } from "../types.js" */
import { bytes, timestamp } from "../core/format.js";
import { topicHref } from "../core/route.js";
import { html, nothing, redraw } from "../core/screen.js";
import { traceLink } from "../trace/timeline.js";
import { copy, save } from "../ui/save.js";
import { badge, button, facts, notice, queueLink, segments, when } from "../ui/widgets.js";
import { bodyBytes, displays, SHOWN_BYTES } from "./body.js";

/** @type {Record<string, string>} */
const REASONS = { receive_count: "received too often", time_to_live: "waited too long" };

/** Shows whole messages, one at a time. The chosen form of the body holds for the next message too. */
export class MessageContent {
  /** @type {{ message: Message, displays?: Record<string, unknown> } | undefined} */
  #formatted;
  #display = "";

  /** @param {Message} message */
  view(message) {
    if (this.#formatted?.message !== message) {
      const { body } = message;
      this.#formatted = {
        message,
        displays: body && !("damaged" in body) ? displays(body, message.decoded) : undefined,
      };
    }
    return [
      this.#body(message, this.#formatted.displays),
      when(message.origin, origin),
      attributes(message),
      properties(message),
    ];
  }

  /**
   * @param {Message} message
   * @param {Record<string, unknown>} [displays]
   */
  #body({ id, body, decoded, bytes: size }, displays = {}) {
    if (!body) return notice("info", "This broker hides bodies and attributes.");
    if ("damaged" in body) return notice("bad", `The body is corrupt: ${body.damaged}`);
    const labels = Object.keys(displays);
    const current = labels.includes(this.#display) ? this.#display : labels[0];
    const decodedText = { Payload: decoded?.payload, Decoded: decoded?.text }[current];
    const shown = decodedText ? { text: decodedText } : body;
    /** @param {string} label */
    const choose = (label) => {
      this.#display = label;
      redraw();
    };
    return html`<figure class="code body">
        <figcaption>
          ${segments(labels, current, choose)}<span
            >${"text" in shown ? button(decodedText ? "Copy decoded" : "Copy", () => copy(shown.text), "quiet") : nothing}
            ${button("Save", () => save(`${id}.${"text" in body ? "txt" : "bin"}`, [bodyBytes(body)]), "quiet")}</span
          >
        </figcaption>
        <pre tabindex="0">${displays[current]}</pre>
      </figure>
      ${when(decoded, encodings)}
      ${when((decodedText?.length ?? size) > SHOWN_BYTES, () =>
        notice(
          "info",
          `Only the first ${bytes(SHOWN_BYTES)} are shown. Save downloads the whole body, as it is stored.`,
        ),
      )}`;
  }
}

/** @param {Decoded} decoded */
function encodings({ encodings, truncated }) {
  return html`<p>
    <span class="muted">Encodings</span
    >${encodings.map((name) => badge(name))}${when(truncated, () => badge("Too large or deep to decode whole", "warning"))}
  </p>`;
}

/** @param {Origin} origin */
function origin({ topic, subscription, alias, publishId, attempts, reason, lastError }) {
  return html`<div>
    <h3>Origin</h3>
    ${facts({
      Topic: html`<a href=${topicHref(topic)}>${topic}</a>`,
      Subscription: alias ?? subscription,
      "Given up": reason.replaceAll("_", " "),
      Attempts: attempts,
      "Last error": lastError,
      "Publish ID": traceLink(publishId),
    })}
  </div>`;
}

/** @param {Message} message */
function attributes({ attributes: list = [], decodedAttributes = {} }) {
  const decoded = new Map(Object.entries(decodedAttributes));
  const entries = list.map(({ name, type, value }) => [
    name,
    [
      html`<code>${value}</code>`,
      badge(type),
      when(decoded.get(name), (text) => html`<small>Decoded: <code>${text.slice(0, SHOWN_BYTES)}</code></small>`),
    ],
  ]);
  return when(
    list.length,
    () =>
      html`<div>
        <h3>Attributes</h3>
        ${facts(Object.fromEntries(entries))}
      </div>`,
  );
}

/** @param {Message} message */
function properties(message) {
  const { givenUp, firstReceivedMs, visibleAgainMs, dueMs, removedMs } = message;
  return html`<div>
    <h3>Delivery</h3>
    ${facts({
      "Came from": givenUp && [
        givenUp.by ? queueLink(givenUp.by) : "a deleted queue or a topic",
        `: ${REASONS[givenUp.reason]}`,
      ],
      "Moved here": givenUp && timestamp(givenUp.atMs),
      Sent: timestamp(message.sentMs),
      Receives: message.receiveCount,
      "First received": firstReceivedMs && timestamp(firstReceivedMs),
      "Visible again": visibleAgainMs && timestamp(visibleAgainMs),
      Due: dueMs && timestamp(dueMs),
      Removed: removedMs && timestamp(removedMs),
      Size: bytes(message.bytes),
      Group: message.group,
      "Deduplication ID": message.deduplicationId,
      Sender: message.sender,
      "Trace header": message.traceHeader,
      "SQS ID": message.sqsId && traceLink(message.sqsId),
      "CMQ ID": html`<code>${message.id}</code>`,
    })}
  </div>`;
}
