// Templates that several pages share.

/** @import { Role } from "../core/person.js" */
/** @import { Broker } from "../types.js" */
/** @import { Snapshot } from "../core/snapshot.js" */
/** @typedef {"good" | "warning" | "bad" | "info"} Tone */
import { hrefWith, queueHref, route, setParams } from "../core/route.js";
import { html, nothing } from "../core/screen.js";
import { icon } from "./icons.js";
import { copy } from "./save.js";

/**
 * Renders a part of a template only if the value is truthy.
 * @template T
 * @param {T} value
 * @param {(value: NonNullable<T>) => unknown} view
 */
export function when(value, view) {
  return value ? view(value) : nothing;
}

/**
 * @param {string} text
 * @param {Tone} [tone]
 */
export function badge(text, tone) {
  return html`<span class="badge ${tone}">${text}</span>`;
}

/**
 * @param {unknown} label
 * @param {() => unknown} onClick
 * @param {string} [style]
 */
export function button(label, onClick, style) {
  return html`<button type="button" class=${style} @click=${() => onClick()}>${label}</button>`;
}

/**
 * @param {Parameters<typeof icon>[0]} name
 * @param {string} label
 * @param {() => unknown} onClick
 */
export function iconButton(name, label, onClick) {
  return html`<button type="button" class="quiet" aria-label=${label} title=${label} @click=${() => onClick()}>
    ${icon(name)}
  </button>`;
}

/**
 * Buttons of which one is pressed.
 * @param {string[]} labels
 * @param {string} current
 * @param {(label: string) => unknown} choose
 */
export function segments(labels, current, choose) {
  return html`<div class="segments" role="group">
    ${labels.map(
      (label) =>
        html`<button type="button" aria-pressed=${label === current} @click=${() => choose(label)}>${label}</button>`,
    )}
  </div>`;
}

/** @param {string} text Has commands in backticks. */
export function withCommands(text) {
  return text.split("`").map((part, index) => (index % 2 ? html`<code>${part}</code>` : part));
}

/**
 * @param {Tone} tone
 * @param {unknown} content
 */
export function notice(tone, content) {
  return html`<div class="notice ${tone}" role=${tone === "bad" ? "alert" : "status"}>
    ${icon(tone)}
    <div>${content}</div>
  </div>`;
}

/**
 * @param {unknown} title
 * @param {unknown} summary
 * @param {unknown} [actions]
 */
export function pageHeader(title, summary, actions) {
  return html`<header class="page-header">
    <div>
      <h1>${title}</h1>
      <p class="muted">${summary}</p>
    </div>
    <div class="actions">${actions}</div>
  </header>`;
}

/**
 * @param {string} title
 * @param {unknown} content
 * @param {unknown} [tools]
 */
export function card(title, content, tools) {
  return html`<section class="card" aria-label=${title}>
    <header>
      <h2>${title}</h2>
      ${tools}
    </header>
    ${content}
  </section>`;
}

/**
 * @param {string} title
 * @param {unknown} advice
 * @param {unknown} [action]
 */
export function empty(title, advice, action) {
  return html`<div class="empty">
    ${icon("inbox")}
    <h2>${title}</h2>
    <p class="muted">${advice}</p>
    ${action}
  </div>`;
}

/**
 * Stands in for messages and traces that a person may not see.
 * @param {Broker} broker
 * @param {Role} role
 */
export function roleNeeded({ person }, role) {
  const advice = (person?.scopes.length ?? 0) > 1 ? "Choose another scope, or ask" : "Ask";
  return empty(
    `Messages and traces need the role ${role}`,
    `Your role here is ${person?.role}. ${advice} the owner of this broker.`,
  );
}

/**
 * Labels with their values. Those without a value are left out.
 * @param {Record<string, unknown>} entries
 */
export function facts(entries) {
  const present = Object.entries(entries).filter(([, value]) => (value ?? "") !== "");
  return html`<dl>
    ${present.map(
      ([label, value]) =>
        html`<dt>${label}</dt>
          <dd>${value}</dd>`,
    )}
  </dl>`;
}

/**
 * @param {string} title
 * @param {string} text
 */
export function codeBlock(title, text) {
  return html`<figure class="code" aria-label=${title}>
    <figcaption>${title}${button("Copy", () => copy(text), "quiet")}</figcaption>
    <pre tabindex="0">${text}</pre>
  </figure>`;
}

/**
 * @param {number} used
 * @param {number} limit
 * @param {(value: number) => string} format
 */
export function usageBar(used, limit, format) {
  const share = used >= limit ? 1 : used / limit;
  const tone = share >= 0.95 ? "bad" : share >= 0.8 ? "warning" : "info";
  return html`<label class="usage"
    ><span>${format(used)} <span class="muted">of ${format(limit)}</span></span
    ><progress class=${tone} value=${share}></progress
  ></label>`;
}

/** @param {string} name */
export function queueLink(name) {
  return html`<a href=${queueHref(name)}>${name}</a>`;
}

/**
 * Filters a list by name, through the parameter `search` of the address.
 * @param {string} label
 */
export function searchBox(label) {
  /** @param {{ target: HTMLInputElement }} event */
  const search = ({ target }) => setParams({ search: target.value, cursor: null });
  return html`<label class="search"
    >${icon("search")}<input
      type="search"
      maxlength="80"
      aria-label=${label}
      placeholder=${label}
      .value=${route().params.search ?? ""}
      @input=${search}
  /></label>`;
}

/** @param {string | null} next The cursor of the next page. */
export function pager(next) {
  const { cursor } = route().params;
  if (!cursor && !next) return nothing;
  return html`<footer>
    ${when(cursor, () => html`<a href=${hrefWith({ cursor: null })}>First page</a>`)}
    ${when(next, () => html`<a href=${hrefWith({ cursor: next })}>Next page</a>`)}
  </footer>`;
}

/**
 * @template T
 * @param {Snapshot<T>} snapshot
 * @param {(value: T) => unknown} view
 */
export function loaded({ outcome: { value, failure } }, view) {
  if (failure) return notice("warning", failure);
  return value ? view(value) : html`<p class="padded muted">Loading…</p>`;
}

/**
 * Links that set the parameter `tab` of the address, and close the open message.
 * @param {string} label
 * @param {Record<string, string>} titles By the value of the parameter.
 */
export function tabs(label, titles) {
  const current = route().params.tab ?? "";
  const links = Object.entries(titles).map(
    ([tab, title]) =>
      html`<a href=${hrefWith({ tab, message: null, ref: null })} aria-current=${tab === current ? "page" : nothing}
        >${title}</a
      >`,
  );
  return html`<nav class="tabs" aria-label=${label}>${links}</nav>`;
}
