// The session of a proxy that signs people in, and adds their token to each call.

import { depart } from "./session.js";

/** Returns whether the proxy has ended its session. The path is that of oauth2-proxy, which responds with a redirect. */
export async function endProxySession() {
  const response = await fetch("/oauth2/sign_out", { redirect: "manual" }).catch(() => undefined);
  return response?.type === "opaqueredirect";
}

/** A proxy sends a page without a session to the issuer. It would keep a session whose token the broker refuses. */
export async function signInAtProxy() {
  await endProxySession();
  depart();
  location.reload();
}
