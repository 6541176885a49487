// Formats times, numbers and API constants for display. Times use the browser's time zone.

import { h } from "./dom.js";

export const DAY_SECONDS = 86_400;

/** @type {Intl.DateTimeFormatOptions} */
const DATE = { year: "numeric", month: "short", day: "numeric" };
/** @type {Intl.DateTimeFormatOptions} */
const DATE_TIME = { ...DATE, hour: "2-digit", minute: "2-digit", hourCycle: "h23", timeZoneName: "short" };
const dateFormat = new Intl.DateTimeFormat("en-US", DATE);
const utcDateFormat = new Intl.DateTimeFormat("en-US", { ...DATE, timeZone: "UTC" });
const minuteFormat = new Intl.DateTimeFormat("en-US", DATE_TIME);
const secondFormat = new Intl.DateTimeFormat("en-US", { ...DATE_TIME, second: "2-digit" });
const relativeFormat = new Intl.RelativeTimeFormat("en-US");
const numberFormat = new Intl.NumberFormat("en-US", {
  maximumFractionDigits: 2,
  maximumSignificantDigits: 3,
  roundingPriority: "morePrecision",
});
/** @type {[Intl.RelativeTimeFormatUnit, number][]} */
const UNITS = [
  ["year", 365 * DAY_SECONDS],
  ["day", DAY_SECONDS],
  ["hour", 3600],
  ["minute", 60],
  ["second", 1],
];

/** @typedef {number | string | undefined} Time Seconds since the epoch, or ISO 8601. */

export const nowSeconds = () => Date.now() / 1000;

/** @param {Time} time */
export const date = (time) => timeElement(time, dateFormat.format);

/** For values that the API rounds down to midnight UTC. @param {Time} time */
export const utcDate = (time) => timeElement(time, utcDateFormat.format);

/** @param {Time} time */
export const dateTime = (time) => timeElement(time, minuteFormat.format);

/** @param {Time} time */
export const timestamp = (time) => timeElement(time, secondFormat.format);

/** @param {Time} time */
export const relativeTime = (time) => timeElement(time, relativeText);

/** @param {number} value */
export const number = (value) => numberFormat.format(value);

/**
 * @param {number} amount
 * @param {string} noun
 */
export function count(amount, noun, plural = `${noun}s`) {
  return `${number(amount)} ${amount === 1 ? noun : plural}`;
}

/**
 * Formats a duration in the largest unit that divides it, such as "90 minutes".
 * @param {number} seconds
 */
export function duration(seconds) {
  const [unit, size] = UNITS.find(([, length]) => seconds % length === 0) ?? ["second", 1];
  return count(seconds / size, unit);
}

/**
 * Turns "PendingDeletion" or "PENDING_DELETION" into "Pending deletion".
 * @param {string} [constant]
 */
export function humanize(constant = "") {
  const words = constant.replace(/(?<=[a-z])(?=[A-Z])|_/g, " ").toLowerCase();
  return words.charAt(0).toUpperCase() + words.slice(1);
}

/**
 * Indents JSON without changing its values, so large numbers and duplicate members survive. Other text is unchanged.
 * @param {string} text
 */
export function indentJson(text) {
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  let depth = 0;
  const newline = () => `\n${"  ".repeat(depth)}`;
  return text.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token === "{" || token === "[") depth++;
    if (token === "}" || token === "]") depth--;
    if (["{", "[", ","].includes(token)) return token + newline();
    if (["}", "]"].includes(token)) return newline() + token;
    return token === ":" ? ": " : token.trim();
  });
}

/** @param {Date} moment */
function relativeText(moment) {
  const seconds = (moment.getTime() - Date.now()) / 1000;
  const [unit, size] = UNITS.find(([, length]) => Math.abs(seconds) >= length) ?? ["second", 1];
  return Math.abs(seconds) < 5 ? "just now" : relativeFormat.format(Math.round(seconds / size), unit);
}

/**
 * @param {Time} time
 * @param {(moment: Date) => string} format
 */
function timeElement(time, format) {
  if (time === undefined) return undefined;
  const moment = new Date(typeof time === "number" ? time * 1000 : time);
  return h("time", { datetime: moment.toISOString(), title: secondFormat.format(moment) }, format(moment));
}
