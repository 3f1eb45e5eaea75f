// Rendering, and the two requests that any module may make of the page that is open.

export { html, nothing, render, svg } from "../../vendor/lit-html/lit-html.js";
export { repeat } from "../../vendor/lit-html/directives/repeat.js";

export const requests = new EventTarget();

/** Renders the page from the state that it has. */
export function redraw() {
  requests.dispatchEvent(new Event("redraw"));
}

/** Polls the broker now, then renders the page. */
export function refresh() {
  requests.dispatchEvent(new Event("refresh"));
}
