import { route, searchHref, traceHref } from "../core/route.js";
import { html } from "../core/screen.js";
import { withValues } from "../ui/form.js";
import { icon } from "../ui/icons.js";

/** A UUID or a long number. The guess may be wrong, so the pages of trace and search link to each other. */
const LOOKS_LIKE_ID = /^([\da-f-]{36}|\d{15,})$/i;

/** The box of the top bar: it traces an ID, and searches names and messages for other text. */
export function finder() {
  const { section, params } = route();
  const find = withValues(({ wanted }) => {
    const text = wanted.trim();
    location.hash = LOOKS_LIKE_ID.test(text) ? traceHref(text) : searchHref(text);
  });
  return html`<form class="search finder" role="search" aria-label="All messages" @submit=${find}>
    ${icon("search")}<input
      type="search"
      name="wanted"
      maxlength="256"
      autocomplete="off"
      aria-label="Find a queue or message"
      placeholder="Queue, message ID or text"
      .value=${(section === "trace" ? params.id : params.text) ?? ""}
    />
  </form>`;
}
