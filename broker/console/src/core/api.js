// Calls to the admin API. URLs are relative, so the console works below any path of a proxy.

/** @import { Broker, Declared, ErrorDetail } from "../types.js" */
/** @typedef {Record<string, string | number | boolean | null | undefined>} Query */
import { currentKey } from "./key.js";

const READ_TIMEOUT_MS = 10_000;
const CHANGE_TIMEOUT_MS = 60_000;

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

/** @param {unknown} error */
export function errorText(error) {
  return error instanceof Error ? error.message : String(error);
}

/**
 * Whether the console may change the settings of a queue, topic or subscription.
 * @param {Broker} broker
 * @param {Declared} subject
 */
export function mayManage({ allowsChanges, namespace }, { declaredBy }) {
  return allowsChanges && !namespace && !declaredBy;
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
  const headers = new Headers({ "X-Requested-By": "console" });
  if (currentKey()) headers.set("Authorization", `Bearer ${currentKey()}`);
  if (body) headers.set("Content-Type", "application/json");
  const signal = AbortSignal.timeout(isRead ? READ_TIMEOUT_MS : CHANGE_TIMEOUT_MS);
  try {
    const response = await fetch(`api/v1/${url}`, { method, headers, signal, body: JSON.stringify(body) });
    const json = await response.json();
    if (response.ok) return json;
    throw new ApiError(json.error, response.status);
  } catch (cause) {
    if (cause instanceof ApiError) throw cause;
    const advice = isRead ? "" : ". The change may have been made: check before you repeat it.";
    throw new Error(`The broker does not respond${advice}`, { cause });
  }
}
