// Shows the broker's list of problems. What counts as one is decided there.

/** @import { Problem, ProblemList } from "../types.js" */
import { number } from "../core/format.js";
import { parkedHref, queueHref, topicHref } from "../core/route.js";
import { html, nothing } from "../core/screen.js";
import { icon } from "../ui/icons.js";
import { card, notice, when, withCommands } from "../ui/widgets.js";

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
 */
export function attention({ problems, omitted }) {
  const kinds = new Set(problems.filter((problem) => !isOfCluster(problem)).map(({ kind }) => kind));
  if (!kinds.size) return nothing;
  const rows = [...kinds].map((kind) => {
    const listed = problems.filter((problem) => problem.kind === kind).map(row);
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

/** @param {Problem} problem */
export function problemNotice({ severity, summary, remedy }) {
  return notice(TONES[severity], html`${summary} ${withCommands(remedy)}`);
}

/** @param {Problem} problem */
function row(problem) {
  const tone = TONES[problem.severity];
  const content = html`${icon(tone)}<strong>${problem.summary}</strong><span>${withCommands(problem.remedy)}</span>`;
  return html`<a class="finding ${tone}" href=${href(problem) ?? nothing}>${content}</a>`;
}

/**
 * The page on which to act, if there is one.
 * @param {Problem} problem
 */
function href({ kind, subject: { queue, topic, subscription } }) {
  if (kind === "deleted_with_messages") return undefined;
  if (kind === "quota_exceeded") return "#/access";
  if (kind === "parked" && topic && subscription) return parkedHref({ topic, name: subscription });
  if (queue) return queueHref(queue);
  return topic ? topicHref(topic) : "#/topics";
}
