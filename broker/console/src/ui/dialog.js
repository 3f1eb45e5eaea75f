// Modal dialogs. The browser traps the focus, closes on Escape, and gives the focus back.

/** @import { Values } from "./form.js" */
import { errorText } from "../core/api.js";
import { html, redraw, refresh, render, requests } from "../core/screen.js";
import { withValues } from "./form.js";
import { toast } from "./toast.js";
import { button, iconButton, notice, when } from "./widgets.js";

/**
 * @typedef {object} Job What a long action needs from its dialog.
 * @property {AbortSignal} signal Aborted when the dialog closes.
 * @property {(progress: string) => void} report Shows progress, and offers to stop.
 */

/**
 * @typedef {object} Action
 * @property {string} title
 * @property {string} verb The label of the button.
 * @property {boolean} [destructive]
 * @property {() => unknown} view
 * @property {(values: Values, job: Job) => Promise<string | (() => void)>} run Returns what it did, as a sentence, or a
 *   function that opens the next dialog.
 */

/**
 * @param {string} title
 * @param {(close: () => void, closed: AbortSignal) => unknown} view
 * @param {string} [style]
 */
export function openDialog(title, view, style = "") {
  const dialog = Object.assign(document.createElement("dialog"), { className: style, ariaLabel: title });
  const lifetime = new AbortController();
  const { signal } = lifetime;
  const close = () => dialog.close();
  const draw = () =>
    render(
      html`<header>
          <h2>${title}</h2>
          ${iconButton("close", "Close", close)}
        </header>
        ${view(close, signal)}`,
      dialog,
    );
  requests.addEventListener("redraw", draw, { signal });
  addEventListener("hashchange", close, { signal });
  dialog.addEventListener("close", () => {
    lifetime.abort();
    dialog.remove();
  });
  draw();
  dialog.querySelector("textarea, input")?.setAttribute("autofocus", "");
  document.body.append(dialog);
  dialog.showModal();
}

/**
 * Asks for input or confirmation, then runs the action. After a failure the dialog stays, with what was typed.
 * @param {Action} action
 */
export function openAction({ title, verb, destructive, view, run }) {
  const state = { busy: false, progress: "", failure: "" };

  /** @param {Partial<typeof state>} changes */
  function update(changes) {
    Object.assign(state, changes);
    redraw();
  }

  /**
   * @param {Values} values
   * @param {() => void} close
   * @param {AbortSignal} signal
   */
  async function submit(values, close, signal) {
    update({ busy: true, failure: "" });
    try {
      const result = await run(values, { signal, report: (progress) => update({ progress }) });
      close();
      if (typeof result === "string") toast(result);
      else result();
    } catch (error) {
      if (signal.aborted) toast(errorText(error));
      update({ busy: false, progress: "", failure: errorText(error) });
    }
    refresh();
  }

  openDialog(
    title,
    (close, closed) =>
      html`<form class="stack" @submit=${withValues((values) => submit(values, close, closed))}>
        ${view()} ${when(state.progress, (text) => notice("info", text))}
        ${when(state.failure, (text) => notice("bad", text))}
        <footer class="actions">
          ${when(!state.busy, () => button("Cancel", close))}
          ${when(state.progress, () => button("Stop", close))}<button
            class=${destructive ? "primary danger" : "primary"}
            ?disabled=${state.busy}
          >
            ${verb}
          </button>
        </footer>
      </form>`,
  );
}
