import { preference } from "../core/preferences.js";
import { closeMessage } from "../messages/detail.js";
import { openPreferences } from "./preferences.js";

/** @type {Record<string, (() => void) | undefined>} */
const SHORTCUTS = {
  "/": () => elements("input[type=search]:enabled").at(-1)?.focus(),
  j: () => moveFocus(1),
  k: () => moveFocus(-1),
  "?": openPreferences,
  Escape: closeMessage,
};

/** @param {KeyboardEvent} event */
export function handleShortcut(event) {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (preference("shortcuts") === "off" || document.querySelector("dialog[open]")) return;
  const input = elements(":is(input:not([type=checkbox]), textarea, select):focus").at(0);
  if (input && event.key !== "Escape") return;
  const action = input ? () => input.blur() : SHORTCUTS[event.key];
  if (!action) return;
  event.preventDefault();
  action();
}

/** @param {1 | -1} step */
function moveFocus(step) {
  const links = elements(".row-link");
  const current = links.findIndex((link) => link.closest("tr")?.contains(document.activeElement));
  links.at(Math.max(0, current + step))?.focus();
}

/** @param {string} selector */
function elements(selector) {
  return [...document.querySelectorAll(selector)].filter((element) => element instanceof HTMLElement);
}
