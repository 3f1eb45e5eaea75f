/** @import { Activity, Counts, History } from "../types.js" */
/** @typedef {{ atMs: number, backlog: number, ageMs: number, sent?: number, received?: number }} Point */
/** @typedef {{ sent: number, received: number }} Counters */

/** A broker with a shorter history than this is charted from the console's own polls. */
const LIVE_WINDOW_MS = 5 * 60_000;
/** A rate is averaged over at least this time, if there are polls that old. */
const RATE_WINDOW_MS = 5000;
const MIN_RATE_WINDOW_MS = 1000;
/** A hidden tab does not poll, and an average since its last poll would not be the present rate. */
const MAX_RATE_WINDOW_MS = 30_000;

/** @param {Counts} counts */
export function backlog({ ready, inFlight, delayed }) {
  return ready + inFlight + delayed;
}

/** Backlog, age and rates per second over time, of one queue or topic, or of all queues. */
export class Traffic {
  /** @type {(Point & { counters: Counters })[]} */
  #polls = [];
  /** @type {Point[]} */
  #history = [];

  /**
   * @param {Activity} activity
   * @param {number} atMs
   * @param {History | null} [history]
   */
  record({ counts, counters }, atMs, history) {
    return this.add({ atMs, backlog: backlog(counts), ageMs: counts.longestWaitMs ?? 0 }, counters, history);
  }

  /**
   * Takes one poll. The first has no rates: those of the history's last minute may be long over.
   * @param {Point} levels
   * @param {Counters} counters
   * @param {History | null} [history]
   */
  add(levels, counters, history) {
    const { atMs } = levels;
    if (history) this.#history = historyPoints(history);
    // Counters start at zero when the broker restarts, so higher ones are not comparable.
    this.#polls = this.#polls.filter(
      (poll) =>
        poll.atMs > atMs - LIVE_WINDOW_MS &&
        poll.counters.sent <= counters.sent &&
        poll.counters.received <= counters.received,
    );
    const recent = this.#polls.filter((poll) => atMs - poll.atMs <= MAX_RATE_WINDOW_MS);
    const base =
      recent.findLast((poll) => atMs - poll.atMs >= RATE_WINDOW_MS) ??
      recent.find((poll) => atMs - poll.atMs >= MIN_RATE_WINDOW_MS);
    /** @param {keyof Counters} name */
    const rate = (name) => base && ((counters[name] - base.counters[name]) * 1000) / (atMs - base.atMs);
    this.#polls.push({ ...levels, counters, sent: rate("sent"), received: rate("received") });
    return this;
  }

  /** @returns {Point} */
  get latest() {
    return this.#polls[this.#polls.length - 1];
  }

  /**
   * Oldest first.
   * @returns {Point[]}
   */
  get points() {
    const hasHistory = this.#history.some(({ atMs }) => atMs < this.latest.atMs - LIVE_WINDOW_MS);
    const live = hasHistory ? [this.latest] : this.#polls;
    return [...this.#history.filter(({ atMs }) => atMs < live[0].atMs), ...live];
  }
}

/**
 * @param {History} history
 * @returns {Point[]}
 */
function historyPoints({ stepMs, endMs, backlog, oldestAgeSeconds, sent, received }) {
  return backlog.map((count, index) => ({
    atMs: endMs - (backlog.length - 1 - index) * stepMs,
    backlog: count,
    ageMs: oldestAgeSeconds[index] * 1000,
    sent: (sent[index] * 1000) / stepMs,
    received: (received[index] * 1000) / stepMs,
  }));
}
