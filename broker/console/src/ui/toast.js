// Short reports of what an action did.

import { errorText } from "../core/api.js";
import { refresh } from "../core/screen.js";

const VISIBLE_MS = 7000;
// A popover is in the top layer, so it also shows above a modal dialog.
const element = Object.assign(document.createElement("output"), { className: "toast", popover: "manual" });
let timer = 0;
document.body.append(element);

/** @param {string} text */
export function toast(text) {
  element.hidePopover();
  element.showPopover();
  element.textContent = text;
  clearTimeout(timer);
  timer = setTimeout(() => element.hidePopover(), VISIBLE_MS);
}

/**
 * Runs an action that needs no dialog, and reports its failure.
 * @param {() => Promise<unknown>} action
 */
export function attempt(action) {
  return action()
    .catch((error) => toast(errorText(error)))
    .finally(refresh);
}
