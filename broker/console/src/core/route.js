// The address holds the page, its filters and the open message: #/SECTION/NAME?PARAMETERS

/** @import { Query } from "./api.js" */
import { path, withQuery } from "./api.js";
import { redraw, refresh } from "./screen.js";

export function route() {
  const [, section, name, query] = /^#\/([^/?]*)\/?([^?]*)\??(.*)/.exec(location.hash) ?? [];
  // Names of queues, topics and subscriptions have no characters that need escaping.
  return { section: section || "queues", name: name ?? "", params: Object.fromEntries(new URLSearchParams(query)) };
}

/** @param {string} name */
export function queueHref(name) {
  return path`#/queues/${name}`;
}

/** @param {string} name */
export function topicHref(name) {
  return path`#/topics/${name}`;
}

/**
 * @param {string} queueName
 * @param {{ id: string, ref: string }} message
 */
export function messageHref(queueName, { id, ref }) {
  return withQuery(queueHref(queueName), { message: id, ref });
}

/** @param {string} id */
export function traceHref(id) {
  return withQuery("#/trace", { id });
}

/** @param {string} text */
export function searchHref(text) {
  return withQuery("#/search", { text });
}

/** @param {{ topic: string, name: string }} subscription */
export function parkedHref({ topic, name }) {
  return path`#/topics/${topic}/${name}`;
}

/**
 * The current address with other parameters; null removes one.
 * @param {Query} changes
 */
export function hrefWith(changes) {
  const { section, name, params } = route();
  return withQuery(name ? `#/${section}/${name}` : `#/${section}`, { ...params, ...changes });
}

/**
 * Changes parameters without a new entry in the browser's history.
 * @param {Query} changes
 */
export function setParams(changes) {
  history.replaceState(null, "", hrefWith(changes));
  redraw();
  refresh();
}
