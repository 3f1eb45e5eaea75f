/** @import { Broker, Person } from "../types.js" */
import { chooseNamespace } from "../core/person.js";
import { endProxySession } from "../core/proxy.js";
import { html } from "../core/screen.js";
import { endSession, idToken } from "../core/session.js";
import { select } from "../ui/form.js";
import { attempt } from "../ui/toast.js";
import { badge, button, when } from "../ui/widgets.js";

/**
 * Who is signed in, with which role and in which scope.
 * @param {Broker} broker
 */
export function accountBar({ person, namespace }) {
  return when(
    person,
    ({ name, role, scopes }) =>
      html`<section class="account" aria-label="Account">
        <p>Signed in as <strong>${name}</strong>${badge(`Role ${role}`, "info")}</p>
        ${when(scopes.length > 1, () => scopeChoice(scopes, namespace ?? ""))} ${signOutButton("link")}
      </section>`,
  );
}

/** @param {string} style */
export function signOutButton(style) {
  const signOut = async () => {
    if (idToken()) await endSession();
    else if (!(await endProxySession())) throw new Error("A proxy keeps your session. Sign out there.");
  };
  return button("Sign out", () => attempt(signOut), style);
}

/**
 * @param {Person["scopes"]} scopes
 * @param {string} current
 */
function scopeChoice(scopes, current) {
  const choices = scopes.map(({ namespace, role }) => [
    namespace ?? "",
    `${namespace ? `Namespace ${namespace}` : "Whole broker"} (${role})`,
  ]);
  /** @param {{ target: HTMLSelectElement }} event */
  const choose = ({ target }) => chooseNamespace(target.value);
  return html`<div @change=${choose}>${select("Scope", "scope", Object.fromEntries(choices), current)}</div>`;
}
