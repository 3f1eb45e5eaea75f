// What a person's role allows, and the scope in which this tab acts. The broker enforces both.

/** @import { Broker } from "../types.js" */

const ROLES = ["view", "read", "operate", "admin"];
const SCOPE = `cmq-scope:${location.pathname}`;

/** @typedef {"read" | "operate" | "admin"} Role */

/**
 * Whether the caller has this role or a higher one. Only people are limited by roles.
 * @param {Broker} broker
 * @param {Role} role
 */
export function hasRole({ person }, role) {
  return !person || ROLES.indexOf(person.role) >= ROLES.indexOf(role);
}

/** Empty if the broker chooses: the whole broker, or else the person's first namespace. */
export function chosenNamespace() {
  return sessionStorage.getItem(SCOPE) ?? "";
}

/**
 * Reloads, because all that the page has loaded is of the former scope.
 * @param {string} namespace
 */
export function chooseNamespace(namespace) {
  sessionStorage.setItem(SCOPE, namespace);
  location.reload();
}
