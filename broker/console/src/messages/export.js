// Saves the messages that the filters select in a file.

/** @import { Target } from "./actions.js" */
import { bytes, plural } from "../core/format.js";
import { html } from "../core/screen.js";
import { openAction } from "../ui/dialog.js";
import { save } from "../ui/save.js";
import { currentFilters, isFiltered } from "./filters.js";
import { listsOf, ownerName, placesOf } from "./places.js";
import { Search } from "./search.js";

/** The browser holds a file that it exports or loads in memory. */
export const MAX_FILE_BYTES = 256 * 1024 * 1024;

/** @param {Target} target */
export function openExport({ broker, owner, kind }) {
  const name = ownerName(owner);
  openAction({
    title: `Export ${name}`,
    verb: "Export",
    view: () =>
      html`<p>
        This saves ${isFiltered() ? "all matches" : "all messages"} as JSON Lines, up to ${bytes(MAX_FILE_BYTES)}. They
        stay where they are. <em>Load</em>, or <code>cmq load QUEUE FILE</code>, sends them to a queue of any broker.
      </p>`,
    async run(_, { signal, report }) {
      const { places } = await placesOf(owner);
      const search = new Search(listsOf(owner, kind, places), {
        ...currentFilters(),
        body: broker.showsBodies ? "full" : "none",
        limit: 100,
      });
      const chunks = [];
      let [count, size] = [0, 0];
      while (search.hasMore && !signal.aborted && size < MAX_FILE_BYTES) {
        report(`Read ${plural(count, "message")}.`);
        const messages = await search.next();
        const chunk = new Blob(messages.map((message) => `${JSON.stringify(message)}\n`));
        chunks.push(chunk);
        count += messages.length;
        size += chunk.size;
      }
      const parts = [name.replace("/", "-"), kind !== "queue" && kind, search.hasMore && "partial"];
      save(`${parts.filter(Boolean).join("-")}.jsonl`, chunks);
      return `Exported ${search.hasMore ? "only the first " : ""}${plural(count, "message")}.`;
    },
  });
}
