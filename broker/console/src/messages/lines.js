// A textarea turns every line break into LF, and a message must keep its own.

const BREAK = /\r\n|\r|\n/g;

/** A text that is edited in a textarea. It remembers which kind each of its line breaks is. */
export class Lines {
  /** @type {{ shown: string, breaks: string[] }} */
  #original;
  #current;

  /** @param {string} text */
  constructor(text) {
    this.#original = { shown: text.replace(BREAK, "\n"), breaks: text.match(BREAK) ?? [] };
    this.#current = this.#original;
  }

  /** The value of the textarea. */
  get shown() {
    return this.#current.shown;
  }

  /** The text with its own line breaks. */
  get text() {
    let at = 0;
    return this.shown.replace(/\n/g, () => this.#current.breaks[at++]);
  }

  /**
   * Takes one change. The line breaks before and after it stay, and a new one is like that of its line.
   * @param {Pick<HTMLTextAreaElement, "value" | "selectionEnd">} textarea
   */
  edit({ value, selectionEnd }) {
    // The browser's undo knows nothing of the line breaks that it brings back.
    if (value === this.#original.shown) {
      this.#current = this.#original;
      return;
    }
    const { shown, breaks } = this.#current;
    const [head, tail] = unchanged(shown, value, selectionEnd);
    const first = endedLines(shown.slice(0, head)).length;
    const [removed, added] = [shown, value].map((text) => endedLines(text.slice(head, text.length - tail)));
    const known = new Map(removed.map((line, at) => [line, breaks[first + at]]));
    const usual = breaks[first] ?? breaks.at(-1) ?? "\n";
    // A paste over several lines is one change, in which most lines may be the same.
    const middle = added.map((line, at) =>
      added.length === removed.length ? breaks[first + at] : (known.get(line) ?? usual),
    );
    this.#current = {
      shown: value,
      breaks: breaks.slice(0, first).concat(middle, breaks.slice(first + removed.length)),
    };
  }
}

/** @param {string} text */
function endedLines(text) {
  return text.split("\n").slice(0, -1);
}

/**
 * How many characters at the start and at the end are the same. Among equal characters, the change is the one at the caret.
 * @param {string} before
 * @param {string} after
 * @param {number} caret
 */
function unchanged(before, after, caret) {
  const most = Math.min(before.length, after.length);
  let [head, tail] = [0, 0];
  const isSameEnd = () => head + tail < most && before.at(-1 - tail) === after.at(-1 - tail);
  while (tail < after.length - caret && isSameEnd()) tail += 1;
  while (head + tail < most && before[head] === after[head]) head += 1;
  while (isSameEnd()) tail += 1;
  return [head, tail];
}
