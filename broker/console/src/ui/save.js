// Ways out of the page: the clipboard and files.

import { toast } from "./toast.js";

const DOWNLOAD_START_MS = 60_000;

/** @param {string} text */
export async function copy(text) {
  try {
    await navigator.clipboard.writeText(text);
    toast("Copied.");
  } catch {
    toast("The browser denies access to the clipboard. Select the text and copy it.");
  }
}

/**
 * @param {string} fileName
 * @param {BlobPart[]} parts
 */
export function save(fileName, parts) {
  const href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: fileName }).click();
  setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_START_MS);
}
