// The pages for a caller whom the broker does not let in.

import { ApiError, hasCode, hasStatus, PROXY_REFUSED } from "../core/api.js";
import { currentKey, useKey } from "../core/key.js";
import { signInAtProxy } from "../core/proxy.js";
import { html } from "../core/screen.js";
import { idToken, signIn, signInFailure } from "../core/session.js";
import { field, withValues } from "../ui/form.js";
import { button, notice, when } from "../ui/widgets.js";
import { signOutButton } from "./account.js";

const LOGO = html`<img src="src/logo.svg" alt="" width="40" height="40" />`;

/** Whether this address takes people's tokens, and no key. */
let isForPeople = false;

/**
 * Finds out how to sign in, once the broker has refused a call for its token.
 * @param {unknown} error
 */
export async function learnHowToSignIn(error) {
  if (isForPeople || !hasCode(error, "token_missing", "token_refused")) return;
  const response = await fetch("sign-in.json").catch(() => undefined);
  isForPeople = response?.ok ?? false;
  if (isForPeople && currentKey()) useKey("");
}

/**
 * Returns nothing if the error is not about who calls.
 * @param {unknown} error
 */
export function login(error) {
  if (!(error instanceof ApiError)) return undefined;
  if (error.code === "no_role") return noRole(error);
  if (!hasStatus(error, 401)) return undefined;
  if (error.code === PROXY_REFUSED) return signInPage(signInAtProxy, notice("info", `${error.message}.`));
  if (!isForPeople && !idToken() && error.code !== "token_missing") return keyForm();
  const isRefused = error.code === "token_refused";
  // If the broker refuses a token although the console has sent none, a proxy has added it.
  return signInPage(isRefused && !idToken() ? signInAtProxy : signIn, [
    when(isRefused, () => notice("bad", `The broker refuses your sign-in: ${error.message}.`)),
    when(signInFailure(), (text) => notice("bad", `${text}.`)),
  ]);
}

/**
 * @param {() => unknown} begin
 * @param {unknown} notices
 */
function signInPage(begin, notices) {
  return html`<main>
    <div class="card stack login">
      ${LOGO}
      <h1>Sign in to CMQ</h1>
      <p class="muted">Use the account of your organization.</p>
      ${notices} ${button("Sign in", begin, "primary")} ${when(idToken(), () => signOutButton(""))}
    </div>
  </main>`;
}

/** @param {ApiError} error */
function noRole({ message }) {
  return html`<main>
    <div class="card stack login">
      ${LOGO}
      <h1>You need a role</h1>
      ${notice("warning", `${message}.`)}
      <p class="muted">If you have just joined a group, sign out and in again.</p>
      ${signOutButton("primary")}
    </div>
  </main>`;
}

function keyForm() {
  return html`<main>
    <form class="card stack login" @submit=${withValues(({ key }) => useKey(key))}>
      ${LOGO}
      <h1>Sign in to CMQ</h1>
      <p class="muted">
        In Kubernetes, <code>kubectl cmq console</code> signs you in. Elsewhere, the key is in the broker's
        <code>--console-key</code> file, or in <code>console.key</code> in its data directory. From a container,
        <code>docker cp NAME:/data/console.key .</code> fetches it.
      </p>
      ${when(currentKey(), () => notice("bad", "This key is wrong, has expired, or has been replaced."))}
      ${field("Console key", "key", { type: "password", required: true })}<button class="primary">Sign in</button>
    </form>
  </main>`;
}
