import { redraw } from "./screen.js";

const DEFAULTS = { theme: "system", zone: "local", shortcuts: "on", language: "Python" };

/** @typedef {keyof typeof DEFAULTS} Preference */

/** @param {Preference} name */
export function preference(name) {
  return localStorage.getItem(`cmq-${name}`) ?? DEFAULTS[name];
}

/**
 * @param {Preference} name
 * @param {string} value
 */
export function setPreference(name, value) {
  localStorage.setItem(`cmq-${name}`, value);
  redraw();
}
