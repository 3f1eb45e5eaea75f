import { hrefWith, route } from "../core/route.js";
import { html, nothing, repeat } from "../core/screen.js";

/**
 * @template Row
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: Row) => unknown} cell
 * @property {string} [style] CSS classes: `numeric`, `lead` (a line of its own on narrow screens), `wide` (hidden there).
 * @property {string} [sort] The value of the address's parameter `sort` that orders by this column.
 */

/**
 * Rows are keyed, so focus and selected text survive a poll.
 * @template Row
 * @param {Row[]} rows
 * @param {(row: Row) => unknown} key
 * @param {Column<Row>[]} columns
 */
export function table(rows, key, columns) {
  /** @param {Row} row */
  const cells = (row) =>
    columns.map(({ title, style, cell }) => html`<td class=${style} data-label=${title}>${cell(row)}</td>`);
  return html`<div class="scroller">
    <table>
      <thead>
        <tr>
          ${columns.map(heading)}
        </tr>
      </thead>
      <tbody>
        ${repeat(
          rows,
          key,
          (row) =>
            html`<tr>
              ${cells(row)}
            </tr>`,
        )}
      </tbody>
    </table>
  </div>`;
}

/** @param {Column<never>} column */
function heading({ title, style, sort }) {
  const isSorted = sort === (route().params.sort ?? "name");
  const direction = sort === "name" ? "ascending" : "descending";
  return html`<th scope="col" class=${style} aria-sort=${isSorted ? direction : nothing}>
    ${sort ? html`<a href=${hrefWith({ sort, cursor: null })}>${title}</a>` : title}
  </th>`;
}

/**
 * The link that a click on the row follows, and that the keys j and k move to.
 * @param {string} href
 * @param {unknown} label
 * @param {boolean} [isOpen]
 */
export function rowLink(href, label, isOpen = false) {
  return html`<a class="row-link" href=${href} aria-current=${isOpen}>${label}</a>`;
}
