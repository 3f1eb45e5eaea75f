// What surrounds every page: the top bar, and notices about the broker.

/** @import { Broker } from "../types.js" */
/** @import { Visit } from "./visit.js" */
import { errorText, hasCode, hasStatus } from "../core/api.js";
import { duration } from "../core/format.js";
import { hasRole } from "../core/person.js";
import { route } from "../core/route.js";
import { html, nothing, repeat } from "../core/screen.js";
import { isOfCluster, problemNotice } from "../pages/attention.js";
import { openConnect } from "../queue/connect.js";
import { icon } from "../ui/icons.js";
import { badge, button, empty, iconButton, notice, roleNeeded, when } from "../ui/widgets.js";
import { accountBar } from "./account.js";
import { finder } from "./finder.js";
import { login } from "./login.js";
import { openPreferences } from "./preferences.js";

const SECTIONS = { queues: "Queues", topics: "Topics", trash: "Trash", cluster: "Cluster", access: "Access" };

/** @param {Visit} visit */
export function frame(visit) {
  const refusal = login(visit.outcome.error);
  if (refusal) return refusal;
  // The key gives each visit new elements, so that text typed on one page does not appear on the next.
  return html`${topBar(visit)} ${when(visit.context?.broker, accountBar)}
    <main class="stack">${repeat([visit], (key) => key, content)}</main>`;
}

/** @param {Visit} visit */
function topBar(visit) {
  const broker = visit.context?.broker;
  const links = Object.entries(SECTIONS).map(
    ([section, label]) =>
      html`<a href="#/${section}" aria-current=${section === route().section ? "page" : nothing}>${label}</a>`,
  );
  return html`<header class="top-bar">
    <a class="brand" href="#/queues"
      ><img src="src/logo.svg" alt="CMQ" width="26" height="26" /><span>${broker?.name ?? "CMQ"}</span></a
    >
    ${health(visit)} ${when(broker && !broker.allowsChanges, () => badge("Read-only"))}
    ${when(broker?.namespace, (namespace) => badge(`Namespace ${namespace}`))}
    <nav aria-label="Sections">${links}</nav>
    ${finder(!broker || hasRole(broker, "read"))}
    <div class="actions">
      ${when(broker, (broker) => button([icon("code"), "Connect"], () => openConnect(broker, visit.page.queue)))}
      ${iconButton("sliders", "Preferences", openPreferences)}
    </div>
  </header>`;
}

/** @param {Visit} visit */
function health({ context, outcome: { error } }) {
  if (error && !hasStatus(error, 400, 404) && !hasCode(error, "role_needed")) return badge("Unavailable", "bad");
  if (!context) return nothing;
  if (!context.broker.ready) return badge("Not ready", "bad");
  return context.problems.problems.some(isOfCluster) ? badge("Degraded", "warning") : badge("Serving", "good");
}

/** @param {Visit} visit */
function content({ page, context, outcome: { error, loadedMs } }) {
  if (hasStatus(error, 404)) return notFound(error, context?.broker);
  if (context && page.role && !hasRole(context.broker, page.role)) return roleNeeded(context.broker, page.role);
  const age = loadedMs ? `This page is ${duration(Date.now() - loadedMs)} old. ` : "";
  const placeholder = error ? nothing : html`<p class="empty muted">Loading…</p>`;
  return html`${when(error, () => notice("bad", `${errorText(error)}. ${age}Retrying…`))}
    ${context?.problems.problems.filter(isOfCluster).map((problem) => problemNotice(problem, context.broker))}
    <div class=${error ? "stack stale" : "stack"}>
      ${context && loadedMs ? page.view(context.broker, context.cluster, context.problems) : placeholder}
    </div>`;
}

/**
 * A link does not name its namespace, so a person's other scopes may have what it leads to.
 * @param {unknown} error
 * @param {Broker} [broker]
 */
function notFound(error, broker) {
  const hasOtherScopes = broker?.namespace && (broker.person?.scopes.length ?? 0) > 1;
  const advice = `${errorText(error)}. This is the namespace ${broker?.namespace}: choose another scope to look there.`;
  return empty("Not found", hasOtherScopes ? advice : errorText(error), html`<a href="#/queues">Show all queues</a>`);
}
