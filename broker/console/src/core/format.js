// Numbers and times as text.

import { preference } from "./preferences.js";

export const NONE = "–";
const MINUTE_MS = 60_000;
const wholeNumbers = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const shortNumbers = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });

/** @param {number} value */
export function number(value) {
  return (value < 10 ? shortNumbers : wholeNumbers).format(value);
}

/**
 * @param {number} count
 * @param {string} noun
 */
export function plural(count, noun) {
  return `${number(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/** @param {number | undefined} perSecond */
export function rate(perSecond) {
  if (perSecond === undefined) return NONE;
  return perSecond > 0 && perSecond < 0.1 ? `${number(perSecond * 60)}/min` : `${number(perSecond)}/s`;
}

/** @param {number} count */
export function bytes(count) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
  const power = Math.floor(Math.log2(Math.max(count, 1)) / 10);
  return `${number(count / 1024 ** power)} ${units[power]}`;
}

/** @param {number | null} ms */
export function duration(ms) {
  if (ms === null) return NONE;
  const seconds = Math.max(0, Math.round(ms / 1000));
  const [minutes, hours, days] = [60, 3600, 86_400].map((unit) => Math.floor(seconds / unit));
  if (days) return hours % 24 ? `${days} d ${hours % 24} h` : `${days} d`;
  if (hours) return minutes % 60 ? `${hours} h ${minutes % 60} min` : `${hours} h`;
  return minutes >= 2 ? `${minutes} min` : `${seconds} s`;
}

/**
 * A setting in words, such as "2 minutes 30 seconds". Unlike `duration`, it rounds nothing.
 * @param {number} seconds
 */
export function period(seconds) {
  const counts = {
    day: Math.floor(seconds / 86_400),
    hour: Math.floor(seconds / 3600) % 24,
    minute: Math.floor(seconds / 60) % 60,
    second: seconds % 60,
  };
  const parts = Object.entries(counts).flatMap(([unit, count]) => (count ? plural(count, unit) : []));
  return parts.join(" ") || "0 seconds";
}

/** @param {number} ms */
function offsetMs(ms) {
  return preference("zone") === "utc" ? 0 : -new Date(ms).getTimezoneOffset() * MINUTE_MS;
}

/**
 * The chosen time zone at that instant, such as UTC+05:30.
 * @param {number} ms
 */
export function zone(ms) {
  const offset = offsetMs(ms);
  return offset ? `UTC${offset > 0 ? "+" : "−"}${new Date(Math.abs(offset)).toISOString().slice(11, 16)}` : "UTC";
}

/**
 * Date and time in the chosen zone, as a datetime-local input also takes them. Empty if invalid.
 * @param {number} ms
 */
export function dateTime(ms) {
  return (new Date(ms + offsetMs(ms)).toJSON() ?? "").slice(0, 19).replace("T", " ");
}

/**
 * The inverse of `dateTime`.
 * @param {string} text
 */
export function parseDateTime(text) {
  return Date.parse(preference("zone") === "utc" ? `${text}Z` : text);
}

/** @param {number} ms */
export function timestamp(ms) {
  return `${dateTime(ms)} ${zone(ms)}`;
}

/**
 * The time, with the date unless it is today.
 * @param {number} ms
 * @param {number} nowMs
 */
export function shortTime(ms, nowMs) {
  const [date, time] = dateTime(ms).split(" ");
  return dateTime(nowMs).startsWith(date) ? time : `${date} ${time}`;
}

/**
 * Like `shortTime`, with milliseconds.
 * @param {number} ms
 * @param {number} nowMs
 */
export function preciseTime(ms, nowMs) {
  return `${shortTime(ms, nowMs)}.${String(ms % 1000).padStart(3, "0")}`;
}
