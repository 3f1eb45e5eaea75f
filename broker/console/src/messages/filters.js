// The search form of a list of messages. Its parameters have the same names in the address and in the admin API.

/** @import { Broker, Selection } from "../types.js" */
/** @import { Values } from "../ui/form.js" */
import { dateTime, parseDateTime, zone } from "../core/format.js";
import { route, setParams } from "../core/route.js";
import { html, redraw } from "../core/screen.js";
import { field, select, withValues } from "../ui/form.js";
import { icon } from "../ui/icons.js";
import { badge, button, when } from "../ui/widgets.js";

export const STATES = { ready: "Ready", in_flight: "In flight", delayed: "Delayed" };
/** The value of the parameter `source` for dead letters without one. */
export const NO_SOURCE = ".";
const NAMES = [
  "search",
  "attribute",
  "source",
  "cause",
  "contains",
  "state",
  "min_receives",
  "group",
  "id",
  "sent_after",
  "sent_before",
];

export function currentFilters() {
  return Object.fromEntries(Object.entries(route().params).filter(([name, value]) => value && NAMES.includes(name)));
}

export function isFiltered() {
  return Object.keys(currentFilters()).length > 0;
}

/**
 * The same filters in the form that a step takes.
 * @param {Record<string, string>} filters
 * @returns {Selection}
 */
export function selectionOf({ min_receives, sent_after, sent_before, ...others }) {
  const numbers = Object.entries({ minReceives: min_receives, sentAfterMs: sent_after, sentBeforeMs: sent_before })
    .filter(([, text]) => text)
    // JSON has null for NaN, and the broker would then select more. It refuses the text.
    .map(([name, text]) => [name, /^\d{1,15}$/.test(text) ? Number(text) : text]);
  return { ...others, ...Object.fromEntries(numbers) };
}

/**
 * The field `text`, which starts with the address's parameter `search`.
 * @param {boolean} showsBodies
 */
function bodySearchField(showsBodies) {
  return html`<label class="search"
    >${icon("search")}<input
      type="search"
      name="text"
      maxlength="256"
      aria-label="Search in messages"
      placeholder=${showsBodies ? "Search in bodies and attributes" : "This broker hides bodies"}
      ?disabled=${!showsBodies}
      .value=${route().params.search ?? ""}
  /></label>`;
}

export class FilterForm {
  #expanded = Object.keys(currentFilters()).some((name) => !["search", "source", "cause"].includes(name));

  /**
   * @param {Broker} broker
   * @param {boolean} hasStates Whether the messages of this place differ in state.
   */
  view({ showsBodies, nowMs }, hasStates) {
    const { params } = route();
    const toggle = () => {
      this.#expanded = !this.#expanded;
      redraw();
    };
    /**
     * @param {string} label
     * @param {string} name
     */
    const timeField = (label, name) =>
      field(`${label} (${zone(nowMs)})`, name, {
        type: "datetime-local",
        value: params[name] && dateTime(Number(params[name])),
      });
    return html`<form class="filters" role="search" aria-label="These messages" @submit=${withValues(apply)}>
      <div class="actions">
        ${bodySearchField(showsBodies)}
        <button>Search</button
        ><button type="button" aria-expanded=${this.#expanded} @click=${toggle}>${icon("sliders")}Filters</button
        >${when(params.source, (source) => badge(source === NO_SOURCE ? "No known source" : `From ${source}`, "info"))}${when(params.cause, (cause) => badge(`Cause: ${cause.replaceAll("_", " ")}`, "info"))}${when(isFiltered(), () => button("Clear", clear, "quiet"))}
      </div>
      <div class="fields" ?hidden=${!this.#expanded}>
        ${when(hasStates, () => select("State", "state", { "": "Any", ...STATES }, params.state))}
        ${when(showsBodies, () => [field("Attribute", "attribute", { value: params.attribute, placeholder: "name=value" }), field("Exact text in body", "exact", { value: params.contains })])}
        ${field("Receives, at least", "min_receives", { type: "number", value: params.min_receives })}
        ${field("Group", "group", { value: params.group })} ${field("Message ID", "messageId", { value: params.id })}
        ${timeField("Sent since", "sent_after")} ${timeField("Sent before", "sent_before")}
        ${select("Order", "order", { "": "Newest first", stored: "As stored" }, params.order)}
      </div>
    </form>`;
  }
}

/**
 * Fields named `contains` and `id` would shadow those properties of the form element.
 * @param {Values} values
 */
function apply({ text, exact, messageId, sent_after, sent_before, ...others }) {
  setParams({
    ...others,
    search: text,
    contains: exact,
    id: messageId.trim(),
    sent_after: sent_after && parseDateTime(sent_after),
    sent_before: sent_before && parseDateTime(sent_before),
  });
}

function clear() {
  setParams(Object.fromEntries(NAMES.map((name) => [name, null])));
}
