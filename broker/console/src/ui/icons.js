import { html } from "../core/screen.js";

const CIRCLE = "M8 1.75a6.25 6.25 0 1 0 .01 0";
const PATHS = {
  good: `${CIRCLE}M5.5 8.2l1.8 1.8 3.2-3.8`,
  warning: "M8 2l6.5 11.5h-13zM8 6.5v3M8 11.5v.01",
  bad: `${CIRCLE}M8 5v3.5M8 11v.01`,
  info: `${CIRCLE}M8 7.5V11M8 5v.01`,
  search: "M7 2.5a4.5 4.5 0 1 0 .01 0M10.5 10.5 14 14",
  close: "M4 4l8 8M12 4l-8 8",
  code: "M5 4.5 1.5 8 5 11.5M11 4.5 14.5 8 11 11.5M9 3.5l-2 9",
  sliders: "M2 5h6M12 5h2M2 11h2M8 11h6M10 3a2 2 0 1 0 .01 0M6 9a2 2 0 1 0 .01 0",
  plus: "M8 3v10M3 8h10",
  send: "M14 2 2 6.5l5 2.5 2.5 5zM14 2 7 9",
  back: "M5.5 3 2.5 6l3 3M2.5 6H10a3.5 3.5 0 0 1 0 7H6",
  inbox: "M2 9l2-6h8l2 6v4H2zM2 9h3.5l1 1.5h3l1-1.5H14",
};

/** @param {keyof typeof PATHS} name */
export function icon(name) {
  return html`<svg class="icon" viewBox="0 0 16 16" aria-hidden="true"><path d=${PATHS[name]} /></svg>`;
}
