/** @import { Access, Grant } from "../types.js" */
/** @import { Column } from "../ui/table.js" */
import { html } from "../core/screen.js";
import { table } from "../ui/table.js";
import { badge, card, when } from "../ui/widgets.js";

/** @type {Column<Grant>[]} */
const COLUMNS = [
  { title: "ServiceAccount", style: "lead", cell: ({ namespace, serviceAccount }) => `${namespace}/${serviceAccount}` },
  { title: "Rights", cell: ({ rights }) => rights.map((right) => badge(right, "info")) },
];

/**
 * @param {{ grants?: Grant[] }} queueOrTopic
 * @param {Access} access
 */
export function grantsCard({ grants = [] }, access) {
  const content = grants.length
    ? table(grants, (grant) => grants.indexOf(grant), COLUMNS)
    : html`<p class="padded muted">
        No grants. To give a ServiceAccount access, list it in <code>spec.grants</code>.
      </p>`;
  return card(
    "Grants",
    content,
    when(access.open, () => badge("Not enforced: the broker is open", "warning")),
  );
}
