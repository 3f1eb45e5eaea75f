import { currentKey, useKey } from "../core/key.js";
import { html } from "../core/screen.js";
import { field, withValues } from "../ui/form.js";
import { notice, when } from "../ui/widgets.js";

export function login() {
  return html`<main>
    <form class="card stack login" @submit=${withValues(({ key }) => useKey(key))}>
      <img src="src/logo.svg" alt="" width="40" height="40" />
      <h1>Sign in to CMQ</h1>
      <p class="muted">
        In Kubernetes, <code>kubectl cmq console</code> signs you in. Elsewhere, the key is in the broker's
        <code>--console-key</code> file, or in <code>console.key</code> in its data directory.
      </p>
      ${when(currentKey(), () => notice("bad", "This key is wrong, has expired, or has been replaced."))}
      ${field("Console key", "key", { type: "password", required: true })}<button class="primary">Sign in</button>
    </form>
  </main>`;
}
