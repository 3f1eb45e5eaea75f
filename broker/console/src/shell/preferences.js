/** @import { Preference } from "../core/preferences.js" */
import { currentKey, signOut } from "../core/key.js";
import { preference, setPreference } from "../core/preferences.js";
import { html } from "../core/screen.js";
import { openDialog } from "../ui/dialog.js";
import { select } from "../ui/form.js";
import { button, facts, when } from "../ui/widgets.js";

export function openPreferences() {
  /** @param {{ target: { name: Preference, value: string } }} event */
  const store = ({ target }) => setPreference(target.name, target.value);
  openDialog(
    "Preferences",
    (close) =>
      html`<div class="stack">
        <div class="fields" @change=${store}>
          ${select("Theme", "theme", { system: "System", light: "Light", dark: "Dark" }, preference("theme"))}
          ${select("Time zone", "zone", { local: "Local", utc: "UTC" }, preference("zone"))}
          ${select("Keyboard shortcuts", "shortcuts", { on: "On", off: "Off" }, preference("shortcuts"))}
        </div>
        ${facts({
          Search: html`<kbd>/</kbd>`,
          "Next and previous row": html`<kbd>j</kbd> <kbd>k</kbd>`,
          Open: html`<kbd>Enter</kbd>`,
          "Close, or leave a field": html`<kbd>Esc</kbd>`,
          "This dialog": html`<kbd>?</kbd>`,
        })}
        ${when(currentKey(), () =>
          button("Sign out", () => {
            close();
            signOut();
          }),
        )}
      </div>`,
  );
}
