// OpenID Connect with the issuer: the authorization code flow with PKCE. Only people's consoles load this module.

/**
 * @typedef {object} Tokens
 * @property {string} id The ID token, which the broker takes.
 * @property {string} [refresh]
 * @property {number} receivedMs By this browser's clock.
 * @property {number} lifetimeMs
 */
/** @typedef {{ state: string, nonce: string, verifier: string }} Secrets What ties a response to its request. */
import * as oauth from "../../vendor/oauth4webapi/build/index.js";

const TIMEOUT_MS = 10_000;
/** The broker checks the times of a token, so a wrong clock in the browser need not stop anybody. */
const CLOCK_TOLERANCE_S = 86_400;

/** @param {{ prompt?: "login" | "none" }} options */
export async function authorization({ prompt }) {
  const { server, client, scopes } = await discover();
  const secrets = {
    state: oauth.generateRandomState(),
    nonce: oauth.generateRandomNonce(),
    verifier: oauth.generateRandomCodeVerifier(),
  };
  if (!/^https?:/.test(server.authorization_endpoint ?? "")) throw new Error("The issuer has no page to sign in");
  const url = new URL(server.authorization_endpoint ?? "");
  const query = {
    response_type: "code",
    client_id: client.client_id,
    redirect_uri: redirectUri(),
    scope: scopes.join(" "),
    state: secrets.state,
    nonce: secrets.nonce,
    code_challenge: await oauth.calculatePKCECodeChallenge(secrets.verifier),
    code_challenge_method: "S256",
    ...(prompt && { prompt }),
  };
  for (const [name, value] of Object.entries(query)) url.searchParams.set(name, value);
  return { url, secrets };
}

/**
 * @param {URLSearchParams} query What the issuer has sent the browser back with.
 * @param {Secrets} secrets
 */
export async function redeem(query, { state, nonce, verifier }) {
  const { server, client, options } = await discover();
  try {
    const code = oauth.validateAuthResponse(server, client, query, state);
    const [auth, uri] = [oauth.None(), redirectUri()];
    const response = await oauth.authorizationCodeGrantRequest(server, client, auth, code, uri, verifier, options);
    return tokensOf(await oauth.processAuthorizationCodeResponse(server, client, response, { expectedNonce: nonce }));
  } catch (cause) {
    throw explained(cause);
  }
}

/**
 * Returns nothing if this refresh token is of no more use. After an error it may be tried again.
 * @param {string} refresh
 */
export async function renew(refresh) {
  const { server, client, options } = await discover();
  const response = await oauth.refreshTokenGrantRequest(server, client, oauth.None(), refresh, options);
  if (response.status === 400 || response.status === 401) return undefined;
  return tokensOf(await oauth.processRefreshTokenResponse(server, client, response), refresh);
}

/** @param {string} refresh */
export async function revoke(refresh) {
  const { server, client, options } = await discover();
  if (server.revocation_endpoint) await oauth.revocationRequest(server, client, oauth.None(), refresh, options);
}

function redirectUri() {
  return location.origin + location.pathname;
}

/** Nothing is cached, so success also shows that the issuer is up before the browser is sent there. */
async function discover() {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  /** @type {{ issuer: string, clientId: string, scopes: string[] }} */
  const { issuer, clientId, scopes } = await fetch("sign-in.json", { signal })
    .then((response) => response.json())
    .catch((cause) => Promise.reject(new Error("The broker does not respond", { cause })));
  const url = new URL(issuer);
  const options = {
    signal,
    // The broker accepts an issuer without TLS only on loopback.
    [oauth.allowInsecureRequests]: url.protocol === "http:",
    /** @type {(url: string, init: object) => Promise<Response>} */
    [oauth.customFetch]: (url, init) => fetch(url, { ...init, cache: "no-store" }),
  };
  try {
    const server = await oauth.processDiscoveryResponse(url, await oauth.discoveryRequest(url, options));
    return { server, client: { client_id: clientId, [oauth.clockTolerance]: CLOCK_TOLERANCE_S }, scopes, options };
  } catch (cause) {
    throw explained(cause);
  }
}

/**
 * @param {oauth.TokenEndpointResponse} response
 * @param {string} [refresh] Stays in use unless the issuer replaces it.
 * @returns {Tokens | undefined}
 */
function tokensOf(response, refresh) {
  const claims = oauth.getValidatedIdTokenClaims(response);
  if (!claims || !response.id_token) return undefined;
  return {
    id: response.id_token,
    refresh: response.refresh_token ?? refresh,
    receivedMs: Date.now(),
    lifetimeMs: (claims.exp - claims.iat) * 1000,
  };
}

/** @param {unknown} cause */
function explained(cause) {
  if (cause instanceof oauth.AuthorizationResponseError || cause instanceof oauth.ResponseBodyError) {
    return new Error(`The issuer refuses: ${cause.error_description ?? cause.error}`, { cause });
  }
  // A browser does not tell a server that is down from one that does not allow this origin.
  if (cause instanceof TypeError || cause instanceof DOMException) {
    return new Error(`The issuer does not respond, or does not allow calls from ${location.origin}`, { cause });
  }
  return new Error(`The issuer's response is not valid: ${cause instanceof Error ? cause.message : cause}`, { cause });
}
