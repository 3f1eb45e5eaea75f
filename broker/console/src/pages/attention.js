// Shows the broker's list of problems. What counts as one is decided there.

/** @import { Broker, Problem, ProblemList } from "../types.js" */
import { number } from "../core/format.js";
import { html, nothing } from "../core/screen.js";
import { icon } from "../ui/icons.js";
import { card, notice, when, withCommands } from "../ui/widgets.js";
import { remedyFor } from "./remedies.js";

const SHOWN_PER_KIND = 3;
/** @type {Record<Problem["severity"], "bad" | "warning" | "info">} */
const TONES = { error: "bad", warning: "warning", note: "info", other: "warning" };

/**
 * Whether a problem is about the brokers themselves. Every page shows these.
 * @param {Problem} problem
 */
export function isOfCluster({ kind, subject }) {
  return kind === "no_leader" || subject.member !== undefined;
}

/**
 * The card of the home page, without the problems of the cluster.
 * @param {ProblemList} list
 * @param {Broker} broker
 */
export function attention({ problems, omitted }, broker) {
  const kinds = new Set(problems.filter((problem) => !isOfCluster(problem)).map(({ kind }) => kind));
  if (!kinds.size) return nothing;
  const rows = [...kinds].map((kind) => {
    const listed = problems.filter((problem) => problem.kind === kind).map((problem) => row(problem, broker));
    const [shown, folded] = [listed.slice(0, SHOWN_PER_KIND), listed.slice(SHOWN_PER_KIND)];
    const unlisted = omitted.find((entry) => entry.kind === kind)?.count ?? 0;
    const rest = () =>
      html`<details class="findings">
        <summary>${number(folded.length + unlisted)} more of this kind</summary>
        ${folded} ${when(unlisted, () => html`<p class="muted">Only the worst ${listed.length} are listed.</p>`)}
      </details>`;
    return [shown, when(folded.length, rest)];
  });
  return card("Needs attention", rows);
}

/**
 * @param {Problem} problem
 * @param {Broker} broker
 */
export function problemNotice(problem, broker) {
  const { advice, href, label } = remedyFor(problem, broker);
  const link = when(href && href !== location.hash, () => html`<a href=${href}>${label}</a>`);
  return notice(TONES[problem.severity], html`${problem.summary} ${withCommands(advice)} ${link}`);
}

/**
 * @param {Problem} problem
 * @param {Broker} broker
 */
function row(problem, broker) {
  const tone = TONES[problem.severity];
  const { advice, href, label } = remedyFor(problem, broker);
  const remedy = html`<span>${withCommands(advice)} ${when(label, () => html`<u>${label}</u>`)}</span>`;
  return html`<a class="finding ${tone}" href=${href ?? nothing}
    >${icon(tone)}<strong>${problem.summary}</strong>${remedy}</a
  >`;
}
