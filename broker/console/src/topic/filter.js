/** @import { Filter, Topic } from "../types.js" */
/** @import { Values } from "../ui/form.js" */
import { html, redraw } from "../core/screen.js";
import { commaList, field, select } from "../ui/form.js";
import { when } from "../ui/widgets.js";

/** @type {Record<string, { label: string, example: string }>} */
const KINDS = {
  attributePolicy: { label: "Policy on attributes", example: '{"status": ["paid"]}' },
  bodyPolicy: { label: "Policy on the body", example: '{"total": [{"numeric": [">", 100]}]}' },
  tags: { label: "Any of these tags", example: "paid, shipped" },
  bindingKeys: { label: "Binding keys", example: "orders.*, billing.#" },
};

/** @param {Filter} filter */
export function filterView(filter) {
  if (filter === "all") return "All messages";
  const [[kind, value]] = Object.entries(filter);
  return html`<code>${[value].flat().join(", ")}</code><small>${KINDS[kind].label}</small>`;
}

/** The fields of a form in which somebody writes a filter. */
export class FilterFields {
  #kind = "";
  #choices;

  /**
   * @param {Topic} topic
   * @param {string} none What it means to write no filter.
   */
  constructor({ fifo, filterType }, none) {
    const kinds = ["attributePolicy", "bodyPolicy", ...(fifo ? [] : [filterType === "Tags" ? "tags" : "bindingKeys"])];
    this.#choices = { "": none, ...Object.fromEntries(kinds.map((kind) => [kind, KINDS[kind].label])) };
  }

  view() {
    /** @param {{ target: HTMLSelectElement }} event */
    const choose = ({ target }) => {
      this.#kind = target.value;
      redraw();
    };
    return html`<div @change=${choose}>${select("Filter", "filterKind", this.#choices)}</div>
      ${when(KINDS[this.#kind], ({ label, example }) => field(label, "filter", { required: true, placeholder: example }))}`;
  }

  /**
   * @param {Values} values
   * @returns {Filter | undefined}
   */
  read({ filter }) {
    if (this.#kind === "attributePolicy") return { attributePolicy: filter };
    if (this.#kind === "bodyPolicy") return { bodyPolicy: filter };
    if (this.#kind === "tags") return { tags: commaList(filter) };
    if (this.#kind === "bindingKeys") return { bindingKeys: commaList(filter) };
    return undefined;
  }
}
