// Calls to the admin API. URLs are relative, so the console works below any path of a proxy.

/** @import { Broker, Declared, ErrorDetail } from "../types.js" */
/** @typedef {Record<string, string | number | boolean | null | undefined>} Query */
import { currentKey } from "./key.js";
import { chosenNamespace, hasRole } from "./person.js";
import { idToken, keepTokenFresh } from "./session.js";

const READ_TIMEOUT_MS = 10_000;
const CHANGE_TIMEOUT_MS = 60_000;
/** The code of an error if a proxy wants a sign-in before it passes the call on. */
export const PROXY_REFUSED = "proxy_refused";

/** @type {Map<string, { value: unknown, expiresMs: number }>} */
const cache = new Map();

export class ApiError extends Error {
  /**
   * @param {ErrorDetail} detail
   * @param {number} [status]
   */
  constructor({ code, message, allowed }, status) {
    super(allowed ? `${message}. Allowed: ${allowed}` : message);
    this.code = code;
    this.status = status;
  }
}

/**
 * @param {unknown} error
 * @param {...number} statuses
 */
export function hasStatus(error, ...statuses) {
  return error instanceof ApiError && statuses.some((status) => status === error.status);
}

/**
 * @param {unknown} error
 * @param {...string} codes
 */
export function hasCode(error, ...codes) {
  return error instanceof ApiError && codes.includes(error.code);
}

/** @param {unknown} error */
export function errorText(error) {
  return error instanceof Error ? error.message : String(error);
}

/**
 * Whether the console may change the settings of a queue, topic or subscription.
 * @param {Broker} broker
 * @param {Pick<Declared, "declaredBy">} subject
 */
export function mayManage(broker, subject) {
  return mayPause(broker, subject) && hasRole(broker, "admin");
}

/**
 * Whether the console may pause and resume a subscription.
 * @param {Broker} broker
 * @param {Pick<Declared, "declaredBy">} subject
 */
export function mayPause({ allowsChanges, namespace }, { declaredBy }) {
  return allowsChanges && !namespace && !declaredBy;
}

/**
 * Whether the console may create queues and topics.
 * @param {Broker} broker
 */
export function mayCreate(broker) {
  return broker.allowsChanges && broker.createsQueues && hasRole(broker, "admin");
}

/**
 * A template tag that escapes each value as one path segment.
 * @param {TemplateStringsArray} parts
 * @param {...string} segments
 */
export function path(parts, ...segments) {
  return String.raw(parts, ...segments.map(encodeURIComponent));
}

/**
 * Appends the parameters that have a value.
 * @param {string} base
 * @param {Query} query
 */
export function withQuery(base, query) {
  const pairs = Object.entries(query)
    .filter(([, value]) => (value ?? "") !== "")
    .map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`);
  return pairs.length ? `${base}?${pairs.join("&")}` : base;
}

/**
 * @template T
 * @param {string} resource
 * @param {Query} [query]
 * @returns {Promise<T>}
 */
export function get(resource, query = {}) {
  return call("GET", withQuery(resource, query));
}

/**
 * Like `get`, for what changes slowly or is costly for the broker.
 * @template T
 * @param {number} maxAgeSeconds
 * @param {string} resource
 * @param {Query} [query]
 * @returns {Promise<T>}
 */
export async function getCached(maxAgeSeconds, resource, query = {}) {
  for (const [url, { expiresMs }] of cache) if (expiresMs < performance.now()) cache.delete(url);
  const url = withQuery(resource, query);
  const entry = cache.get(url) ?? { value: await get(url), expiresMs: performance.now() + maxAgeSeconds * 1000 };
  cache.set(url, entry);
  return /** @type {T} */ (entry.value);
}

/**
 * @template T
 * @param {"POST" | "PUT" | "PATCH" | "DELETE"} method
 * @param {string} resource
 * @param {object} [body]
 * @returns {Promise<T>}
 */
export async function change(method, resource, body) {
  try {
    return await call(method, resource, body);
  } finally {
    cache.clear();
  }
}

/**
 * @template T
 * @param {string} method
 * @param {string} url
 * @param {object} [body]
 * @returns {Promise<T>}
 */
async function call(method, url, body) {
  const isRead = method === "GET";
  await keepTokenFresh();
  const bearer = idToken() || currentKey();
  // Without a session, a proxy responds to a call that accepts only JSON with 401, or else with a redirect.
  const headers = new Headers({ "X-Requested-By": "console", Accept: "application/json" });
  const redirect = bearer ? "follow" : "manual";
  if (bearer) headers.set("Authorization", `Bearer ${bearer}`);
  if (chosenNamespace()) headers.set("X-Cmq-Namespace", chosenNamespace());
  if (body) headers.set("Content-Type", "application/json");
  const signal = AbortSignal.timeout(isRead ? READ_TIMEOUT_MS : CHANGE_TIMEOUT_MS);
  try {
    const response = await fetch(`api/v1/${url}`, { method, headers, signal, redirect, body: JSON.stringify(body) });
    if (response.ok) return await response.json();
    const { error } = await response.json().catch(() => ({}));
    if (!bearer && !error?.code && (response.status === 401 || response.type === "opaqueredirect")) {
      throw new ApiError({ code: PROXY_REFUSED, message: "Your session has ended" }, 401);
    }
    throw new ApiError(error, response.status);
  } catch (cause) {
    if (cause instanceof ApiError) throw cause;
    const advice = isRead ? "" : ". The change may have been made: check before you repeat it.";
    throw new Error(`The broker does not respond${advice}`, { cause });
  }
}
