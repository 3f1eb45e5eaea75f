import { route, searchHref, traceHref } from "../core/route.js";
import { html } from "../core/screen.js";
import { withValues } from "../ui/form.js";
import { icon } from "../ui/icons.js";

/** A UUID or a long number. The guess may be wrong, so the pages of trace and search link to each other. */
const LOOKS_LIKE_ID = /^([\da-f-]{36}|\d{15,})$/i;

/**
 * The box of the top bar: it traces an ID, and searches names and messages for other text.
 * @param {boolean} mayRead Otherwise it searches only names.
 */
export function finder(mayRead) {
  const { section, params } = route();
  const find = withValues(({ wanted }) => {
    const text = wanted.trim();
    location.hash = mayRead && LOOKS_LIKE_ID.test(text) ? traceHref(text) : searchHref(text);
  });
  return html`<form class="search finder" role="search" aria-label="All messages" @submit=${find}>
    ${icon("search")}<input
      type="search"
      name="wanted"
      maxlength="256"
      autocomplete="off"
      aria-label=${mayRead ? "Find a queue or message" : "Find a queue or topic"}
      placeholder=${mayRead ? "Queue, message ID or text" : "Queue or topic"}
      .value=${(section === "trace" ? params.id : params.text) ?? ""}
    />
  </form>`;
}
