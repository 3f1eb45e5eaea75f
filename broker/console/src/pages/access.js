/** @import { Access, Decision, QuotaList, Usage } from "../types.js" */
/** @import { Values } from "../ui/form.js" */
/** @import { Column } from "../ui/table.js" */
import { errorText, get, getCached } from "../core/api.js";
import { bytes, number, rate } from "../core/format.js";
import { html, nothing, redraw } from "../core/screen.js";
import { field, select, withValues } from "../ui/form.js";
import { table } from "../ui/table.js";
import { badge, card, empty, facts, notice, pageHeader, usageBar, when } from "../ui/widgets.js";

/** @type {Column<QuotaList["namespaces"][number]>[]} */
const QUOTA_COLUMNS = [
  {
    title: "Namespace",
    style: "lead",
    cell: ({ namespace, queues, backlogBytes }) => [
      html`<strong>${namespace}</strong>`,
      when([queues, backlogBytes].some(isExhausted), () => badge("At its quota", "bad")),
    ],
  },
  { title: "Queues", cell: ({ queues }) => usage(queues, number) },
  { title: "Topics", style: "numeric", cell: ({ topics }) => number(topics ?? 0) },
  { title: "Stored", cell: ({ backlogBytes }) => usage(backlogBytes, bytes) },
  { title: "Messages in", style: "numeric", cell: ({ traffic }) => number(traffic?.entered ?? 0) },
  { title: "Consumed", style: "numeric", cell: ({ traffic }) => number(traffic?.consumed ?? 0) },
  {
    title: "Send limit",
    style: "numeric",
    cell: ({ sendsPerSecond }) => (sendsPerSecond === null ? "None" : rate(sendsPerSecond)),
  },
];

const PERIOD = html`<span class="muted">Messages count from the creation of each queue</span>`;

/** How clients authenticate, what an identity may do, and the usage and quotas of namespaces. */
export class AccessPage {
  title = "Access";
  /** @type {[Access, QuotaList] | undefined} */
  #data;
  /** @type {unknown} */
  #verdict;

  async load() {
    this.#data = await Promise.all([get("access"), getCached(5, "quotas")]);
  }

  view() {
    if (!this.#data) return nothing;
    const [access, { namespaces }] = this.#data;
    const quotas = namespaces.length
      ? table(namespaces, ({ namespace }) => namespace, QUOTA_COLUMNS)
      : empty("No namespaces yet", "A namespace appears here once it has a quota, or declares a queue or topic.");
    return html`${pageHeader("Access", "Who may use this broker, and how much.")}
      <div class="columns">
        ${card("Authentication", authentication(access))}${card("Check a permission", this.#form())}
      </div>
      ${card("Usage and quotas", quotas, PERIOD)}`;
  }

  #form() {
    return html`<form
      class="stack padded"
      @submit=${withValues((values) => this.#check(values))}
      @input=${() => this.#show(nothing)}
    >
      <div class="fields">
        ${field("ServiceAccount", "identity", { required: true, placeholder: "namespace/name" })}
        ${select("Right", "right", { send: "send", receive: "receive", view: "view", manage: "manage" })}
      </div>
      <div class="fields">
        ${select("Kind", "kind", { queue: "Queue", topic: "Topic" })}
        ${field("Name", "name", { required: true })}<button>Check</button>
      </div>
      ${this.#verdict}
    </form>`;
  }

  /** @param {Values} values */
  async #check({ identity, right, kind, name }) {
    try {
      /** @type {Decision} */
      const { allowed, reason } = await get("can-i", { identity: identity.trim(), right, [kind]: name.trim() });
      this.#show(allowed ? notice("good", `Allowed: ${reason}`) : notice("warning", `Denied: ${reason}`));
    } catch (error) {
      this.#show(notice("bad", errorText(error)));
    }
  }

  /** @param {unknown} verdict */
  #show(verdict) {
    this.#verdict = verdict;
    redraw();
  }
}

/** @param {Access} access */
function authentication({ open, staticKeys, issuer, audience, unusableIssuerKeys, deny }) {
  const unusable = `Tokens of the issuer's keys ${unusableIssuerKeys.join(", ")} are refused: use RS256, ES256 or ES384.`;
  return html`<div class="stack padded">
    ${
      open
        ? notice("warning", "This broker is open: anyone who reaches its client port may do everything.")
        : notice("good", "Every call must be signed.")
    }
    ${when(unusableIssuerKeys.length > 0, () => notice("warning", unusable))}
    ${facts({
      "Static keys": staticKeys,
      "Token issuer": issuer ?? "None",
      Audience: audience,
      "Deny list": deny.join(", ") || "Empty",
    })}
  </div>`;
}

/** @param {Usage} usage */
function isExhausted({ used, limit }) {
  return limit !== null && used >= limit;
}

/**
 * @param {Usage} usage
 * @param {(value: number) => string} format
 */
function usage({ used, limit }, format) {
  return limit === null ? html`${format(used)} <span class="muted">(no limit)</span>` : usageBar(used, limit, format);
}
