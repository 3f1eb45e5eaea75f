// Ways to display a message body.

/** @import { Body, Decoded, Message } from "../types.js" */
import { html } from "../core/screen.js";

/** A longer body would make the page slow. */
export const SHOWN_BYTES = 64 * 1024;
const PREVIEW_CHARS = 256;
/** Without a limit, indentation grows with the square of a body's nesting. */
const MAX_INDENT = 24;
const JSON_TOKEN = /"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:]+/g;
const BASE64 = /^(?:[A-Za-z0-9+/]{4}){2,}(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;

/**
 * One line for a list.
 * @param {Message} message
 */
export function preview({ body, decoded, id }) {
  if (!body) return id;
  if (decoded) body = { text: decoded.payload ?? decoded.text };
  if ("text" in body) return body.text.slice(0, PREVIEW_CHARS).trim() || "(white space)";
  return "base64" in body ? "(binary)" : "(corrupt)";
}

/** @param {Exclude<Body, { damaged: string }>} body */
export function bodyBytes(body) {
  if ("text" in body) return new TextEncoder().encode(body.text);
  return Uint8Array.from(atob(body.base64), (character) => character.charCodeAt(0));
}

/**
 * The displays that suit a body, by label; the first is the default.
 * @param {Exclude<Body, { damaged: string }>} body
 * @param {Decoded | null} [decoded]
 * @returns {Record<string, unknown>}
 */
export function displays(body, decoded) {
  const shown = bodyBytes(body).subarray(0, SHOWN_BYTES);
  const text = "text" in body ? utf8(shown) : undefined;
  return {
    ...(decoded?.payload && { Payload: readable(decoded.payload) }),
    ...(decoded && { Decoded: readable(decoded.text) }),
    ...(text && isJson(text) && { JSON: indentJson(text) }),
    ...(text && { Text: text }),
    // The broker decodes only to text, so binary data in base64 is left to the page.
    ...(text && !decoded && BASE64.test(text) && { "Decode base64": hexDump(bodyBytes({ base64: text })) }),
    Hex: hexDump(shown),
  };
}

/** @param {string} text */
function readable(text) {
  if (text.length > SHOWN_BYTES) return `${text.slice(0, SHOWN_BYTES)}…`;
  return isJson(text) ? indentJson(text) : text;
}

/**
 * The text, without a last character that is cut off; undefined for other data.
 * @param {Uint8Array} bytes
 */
function utf8(bytes) {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes, { stream: true });
  } catch {
    return undefined;
  }
}

/** @param {string} text */
function isJson(text) {
  try {
    return JSON.parse(text) instanceof Object;
  } catch {
    return false;
  }
}

/**
 * Changes only white space. Printing the parsed value would round large numbers and drop duplicate keys.
 * @param {string} json
 */
function indentJson(json) {
  let depth = 0;
  /** @param {number} step */
  const newLine = (step) => `\n${"  ".repeat(Math.min((depth += step), MAX_INDENT))}`;
  return json.match(JSON_TOKEN)?.map((token, index, tokens) => {
    if (token === "{" || token === "[") return token + newLine(1);
    if (token === "}" || token === "]") return newLine(-1) + token;
    if (token === ",") return token + newLine(0);
    if (token === ":") return ": ";
    const kind = tokens[index + 1] === ":" ? "key" : token.startsWith('"') ? "string" : "literal";
    return html`<span class="json-${kind}">${token}</span>`;
  });
}

/** @param {Uint8Array} bytes */
function hexDump(bytes) {
  const width = 8;
  const lines = [];
  for (let offset = 0; offset < bytes.length; offset += width) {
    const row = [...bytes.subarray(offset, offset + width)];
    const hex = row.map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
    const ascii = String.fromCharCode(...row).replace(/[^ -~]/g, ".");
    lines.push(`${offset.toString(16).padStart(4, "0")}  ${hex.padEnd(width * 3)} ${ascii}`);
  }
  return lines.join("\n");
}
