/** @import { FilterResult, FilterResults, Sample, Topic } from "../types.js" */
/** @import { Values } from "../ui/form.js" */
import { change, errorText, get, path } from "../core/api.js";
import { html, nothing, redraw } from "../core/screen.js";
import { Draft, routing, routingField } from "../messages/compose.js";
import { openDialog } from "../ui/dialog.js";
import { withValues } from "../ui/form.js";
import { table } from "../ui/table.js";
import { badge, card, notice, when } from "../ui/widgets.js";
import { FilterFields } from "./filter.js";

/**
 * Shows which subscriptions would get a message, and which condition fails for the others.
 * @param {Topic} topic
 */
export async function openTester(topic) {
  const { message, explanation } = await findSample(topic);
  const draft = new Draft(message ?? { body: { text: "" } });
  const advice = message ? explanation : `${explanation} Enter what your publisher sends.`;
  const filter = new FilterFields(topic, "That of each subscription");
  /** @type {unknown} */
  let verdict;

  /** @param {unknown} next */
  function show(next) {
    verdict = next;
    redraw();
  }

  /** @param {Values} values */
  async function test(values) {
    try {
      /** @type {FilterResults} */
      const { results } = await change("POST", path`topics/${topic.name}/test`, {
        message: { ...draft.content, ...routing(values) },
        filter: filter.read(values),
      });
      show(
        results.length
          ? resultsCard(results)
          : notice("info", "This topic has no subscriptions. Choose a filter to try."),
      );
    } catch (error) {
      show(notice("bad", errorText(error)));
    }
  }

  openDialog(
    `Test the filters of ${topic.name}`,
    () =>
      html`<form class="stack" @submit=${withValues(test)} @input=${() => show(nothing)}>
        ${notice("info", advice)} ${draft.view(4, { mayBeEmpty: true })}
        ${when(!topic.fifo, () => routingField(topic, message?.tags))} ${filter.view()}
        <footer class="actions">
          <span class="muted">Nothing is published.</span><button class="primary">Test</button>
        </footer>
        <div aria-live="polite">${verdict}</div>
      </form>`,
    "drawer",
  );
  if (message) await test({ tags: message.tags?.join(",") ?? "" });
}

/**
 * A made-up message would fail for causes that the real ones do not have.
 * @param {Topic} topic
 * @returns {Promise<Sample>}
 */
async function findSample({ name }) {
  try {
    return await get(path`topics/${name}/sample`);
  } catch (error) {
    return { message: null, explanation: `No real message could be read: ${errorText(error)}.` };
  }
}

/** @param {FilterResult[]} results */
function resultsCard(results) {
  return card(
    "Results",
    table(results, ({ subscription }) => subscription, [
      {
        title: "Subscription",
        style: "lead",
        cell: ({ subscription, alias }) => html`<strong>${alias ?? subscription ?? "Your filter"}</strong>`,
      },
      {
        title: "Result",
        style: "tight unlabelled",
        cell: ({ matches }) => (matches ? badge("Matches", "good") : badge("Filtered out", "warning")),
      },
      {
        title: "Why",
        style: "lead",
        cell: ({ failed, obstacle }) => [
          failed.map(({ explanation }) => html`<p>${explanation}</p>`),
          when(obstacle, () => html`<small class="warning">${obstacle}</small>`),
        ],
      },
    ]),
  );
}
