// The console key. It is never a cookie, because all ports of 127.0.0.1 share their cookies.

import { refresh } from "./screen.js";

// Brokers below different paths of one proxy have different keys.
const SCOPE = `cmq-key:${location.pathname}`;
export const OTHER_TABS_WAIT_MS = 100;
const tabs = new BroadcastChannel(SCOPE);

tabs.onmessage = ({ data }) => {
  if (data.ask && currentKey()) tabs.postMessage({ key: currentKey() });
  if (data.key && !currentKey()) useKey(data.key);
  if (data.signOut) useKey("");
};

export function currentKey() {
  return sessionStorage.getItem(SCOPE) ?? "";
}

/** @param {string} text A key, or a link that ends in one. */
export function useKey(text) {
  // Escaping leaves a valid key unchanged, and makes any other text fit into a header.
  sessionStorage.setItem(SCOPE, encodeURI(text.replace(/^.*#key=/, "").trim()));
  refresh();
}

/** Forgets the key in all tabs. */
export function signOut() {
  tabs.postMessage({ signOut: true });
  useKey("");
}

/** Takes the key of a login link out of the address bar. */
export function takeKeyFromAddress() {
  const { hash } = location;
  if (!hash.startsWith("#key=")) return;
  history.replaceState(null, "", "#/queues");
  useKey(hash);
}

/** Gets the key from an open tab. A late reply is still used; the wait only avoids a flash of the login form. */
export async function askOtherTabs() {
  if (currentKey()) return;
  tabs.postMessage({ ask: true });
  await new Promise((resolve) => setTimeout(resolve, OTHER_TABS_WAIT_MS));
}
