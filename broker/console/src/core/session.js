// A person's tokens, which the open tabs share. They are in sessionStorage, and never in an address or a cookie.

/** @import { Secrets, Tokens } from "./issuer.js" */
/**
 * @typedef {object} Session
 * @property {number} version The higher one wins among tabs. It is the time of signing in or out, plus one for each
 *   change since, so a renewal never undoes a sign-out. It is 0 if neither has happened.
 * @property {Tokens & { isLast?: boolean }} [tokens] `isLast`: a redirect has already tried to renew them.
 */
import { OTHER_TABS_WAIT_MS } from "./key.js";
import { redraw, refresh } from "./screen.js";

const SESSION = `cmq-session:${location.pathname}`;
/** What a tab needs when it returns from the issuer or from a proxy. */
const DEPARTURE = `cmq-departure:${location.pathname}`;
const RENEW_AT_SHARE_OF_LIFETIME = 0.75;
const RENEW_PAUSE_MS = 5000;

const tabs = new BroadcastChannel(SESSION);
const issuer = () => import("./issuer.js");
let failure = "";
let renewal = Promise.resolve();
let nextRenewalMs = 0;

tabs.onmessage = ({ data }) => {
  const own = session();
  if (data.version < own.version) tabs.postMessage(own);
  if (data.version <= own.version) return;
  sessionStorage.setItem(SESSION, JSON.stringify(data));
  // A reload takes what the person has seen out of open dialogs and out of memory.
  if (own.tokens && !data.tokens) location.reload();
  else refresh();
};

/** @returns {Session} */
function session() {
  return JSON.parse(sessionStorage.getItem(SESSION) ?? '{"version":0}');
}

/**
 * @param {Session["tokens"]} tokens
 * @param {number} [version]
 */
function share(tokens, version = Math.max(Date.now(), session().version + 1)) {
  sessionStorage.setItem(SESSION, JSON.stringify({ version, tokens }));
  tabs.postMessage(session());
}

export function idToken() {
  return session().tokens?.id ?? "";
}

/** Why the latest attempt to sign in has failed. */
export function signInFailure() {
  return failure;
}

/** Asks the open tabs for their session, and finishes a sign-in from which this tab returns. */
export async function resumeSession() {
  tabs.postMessage(session());
  const departure = JSON.parse(sessionStorage.getItem(DEPARTURE) ?? "{}");
  sessionStorage.removeItem(DEPARTURE);
  const query = new URLSearchParams(location.search);
  if (departure.hash || query.has("state")) {
    history.replaceState(null, "", location.pathname + (location.hash || departure.hash || ""));
  }
  if (departure.secrets && query.has("state")) {
    await reporting(async () => share(await (await issuer()).redeem(query, departure.secrets)));
  }
  // A browser does not repeat an import that has failed, and the broker may be restarting when a renewal is due.
  if (idToken()) await reporting(issuer);
}

export function signIn() {
  // The issuer keeps its own session. After a sign-out it must ask again, or nobody could change the account.
  const { version, tokens } = session();
  return reporting(async () => {
    if (!isSecureContext) throw new Error("Signing in needs an address that begins with https://");
    const { url, secrets } = await (await issuer()).authorization({ prompt: version && !tokens ? "login" : undefined });
    depart(secrets);
    location.assign(url);
  });
}

/** Forgets the tokens in all tabs. */
export async function endSession() {
  const token = session().tokens?.refresh;
  share(undefined);
  failure = "";
  refresh();
  // No tab has the refresh token now, so it does no harm if the issuer cannot be told.
  if (token) await (await issuer()).revoke(token).catch(() => {});
}

/**
 * Notes the open page, to which the tab returns.
 * @param {Secrets} [secrets]
 */
export function depart(secrets) {
  sessionStorage.setItem(DEPARTURE, JSON.stringify({ hash: location.hash, secrets }));
}

/** Renews a token that is about to expire. It waits for the issuer only if the token has expired. */
export async function keepTokenFresh() {
  if (age() < RENEW_AT_SHARE_OF_LIFETIME) return;
  if (performance.now() >= nextRenewalMs) {
    nextRenewalMs = Infinity;
    // An issuer may end the session if a refresh token is used twice, so one tab renews for all.
    renewal = navigator.locks
      .request(SESSION, renew)
      // While the issuer is down, the token serves until the broker refuses it.
      .catch(() => {})
      .then(() => void (nextRenewalMs = performance.now() + RENEW_PAUSE_MS));
  }
  if (age() >= 1) await renewal;
}

/** The share of the token's lifetime that has passed. */
function age() {
  const { tokens } = session();
  return tokens ? (Date.now() - tokens.receivedMs) / Math.max(tokens.lifetimeMs, RENEW_PAUSE_MS) : 0;
}

async function renew() {
  tabs.postMessage(session());
  await new Promise((resolve) => setTimeout(resolve, OTHER_TABS_WAIT_MS));
  const { version, tokens } = session();
  if (!tokens || age() < RENEW_AT_SHARE_OF_LIFETIME) return;
  const isCurrent = () => session().version === version;
  if (tokens.refresh) {
    const renewed = await (await issuer()).renew(tokens.refresh);
    if (isCurrent()) share(renewed ?? { ...tokens, refresh: undefined }, version + 1);
  } else if (!tokens.isLast) {
    const { url, secrets } = await (await issuer()).authorization({ prompt: "none" });
    // A redirect would lose what is typed in a dialog, and stop its job.
    if (!isCurrent() || document.querySelector("dialog[open]")) return;
    share({ ...tokens, isLast: true }, version + 1);
    depart(secrets);
    location.replace(url);
  }
}

/** @param {() => Promise<unknown>} step */
async function reporting(step) {
  try {
    await step();
  } catch (error) {
    failure = error instanceof Error ? error.message : String(error);
    redraw();
  }
}
