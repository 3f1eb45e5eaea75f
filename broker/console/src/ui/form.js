import { html, nothing } from "../core/screen.js";

/** @typedef {Record<string, string>} Values The contents of a form, by the names of its fields. */

/**
 * @param {string} label
 * @param {string} name
 * @param {{ value?: string | number | null, type?: string, required?: boolean, placeholder?: string }} [options]
 */
export function field(label, name, { value, type = "text", required, placeholder } = {}) {
  return html`<label class="field"
    >${label}<input
      name=${name}
      type=${type}
      step="1"
      min=${type === "number" ? 0 : nothing}
      autocomplete="off"
      autocapitalize="off"
      spellcheck="false"
      placeholder=${placeholder}
      ?required=${required}
      .value=${value ?? ""}
  /></label>`;
}

/**
 * @param {string} label
 * @param {string} name
 * @param {Record<string, string>} choices Texts by value.
 * @param {string} [current]
 */
export function select(label, name, choices, current = Object.keys(choices)[0]) {
  const options = Object.entries(choices).map(
    ([value, text]) => html`<option value=${value} .selected=${value === current}>${text}</option>`,
  );
  return html`<label class="field"
    ><span>${label}</span
    ><select name=${name} aria-label=${label}>
      ${options}
    </select></label
  >`;
}

/**
 * An event listener for a form.
 * @param {(values: Values) => unknown} handle
 * @returns {(event: Event & { currentTarget: HTMLFormElement }) => void}
 */
export function withValues(handle) {
  return (event) => {
    event.preventDefault();
    handle(/** @type {Values} */ (Object.fromEntries(new FormData(event.currentTarget))));
  };
}

/** @param {string} text */
export function commaList(text) {
  return text.split(",").map((item) => item.trim());
}

/** @param {string} name What the user must type before messages are deleted. */
export function confirmationField(name) {
  return field(`Type ${name} to confirm`, "confirmation", { required: true });
}

/**
 * @param {string} name
 * @param {Values} values
 */
export function checkConfirmation(name, { confirmation }) {
  if (confirmation.trim() !== name) throw new Error(`Nothing was deleted: type ${name} to confirm.`);
}
