const INTERVAL_MS = 2000;

/** Repeats a task while the tab is visible. Runs never overlap, so an old response cannot overwrite a newer one. */
export class Poller {
  #task;
  #timer = 0;
  #running = false;
  #requested = false;
  #stopped = false;

  /** @param {() => Promise<void>} task */
  constructor(task) {
    this.#task = task;
  }

  /** Runs the task now, or right after the run in progress. */
  async poll() {
    this.#requested = true;
    if (this.#running || this.#stopped || document.hidden) return;
    clearTimeout(this.#timer);
    this.#requested = false;
    this.#running = true;
    try {
      await this.#task();
    } finally {
      this.#running = false;
      this.#timer = setTimeout(() => this.poll(), this.#requested ? 0 : INTERVAL_MS);
    }
  }

  stop() {
    this.#stopped = true;
  }
}
