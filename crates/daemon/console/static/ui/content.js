// Static building blocks: pages, panels, properties, status indicators and notices.

import { copyButton, link } from "./buttons.js";
import { h, uniqueId } from "./dom.js";
import { humanize } from "./format.js";
import { icon } from "./icons.js";

/** A longer value gets a row of its own among properties. */
const LONG_VALUE_LENGTH = 64;

/** The tone of each state that any service reports. @type {[RegExp, Tone][]} */
const STATE_TONES = [
  [/^(ENABLED|ACTIVE|CONNECTED|READY|CURRENT|IMPORTED)$/i, "success"],
  [/^(FAILED|EXPIRED|DEGRADED|UNAVAILABLE)$|PENDING.*DELETION/i, "danger"],
  [/^(PENDING|UNINITIALIZED)/i, "warning"],
  [/ING$|IN_PROGRESS|^INITIALIZED/i, "info"],
];

/**
 * @typedef {object} PageHeader
 * @property {string} title
 * @property {[label: string, href: string][]} [parents] The breadcrumbs before the title.
 * @property {Child} [badge]
 * @property {Child} [description]
 * @property {Child} [actions]
 */

/**
 * @param {PageHeader} header
 * @param {Child[]} content
 */
export function page({ title, parents, badge, description, actions }, ...content) {
  const crumbs = parents && [
    ...parents.map(([label, href]) => h("li", {}, link(label, href))),
    h("li", { "aria-current": "page" }, title),
  ];
  return h(
    "div",
    { class: "page" },
    h(
      "div",
      { class: "page-header" },
      crumbs && h("nav", { class: "breadcrumbs", "aria-label": "Breadcrumbs" }, h("ol", {}, crumbs)),
      h("div", { class: "page-title" }, h("h1", { tabindex: -1 }, title), badge),
      description && h("p", { class: "description" }, description),
      actions && h("div", { class: "actions" }, actions),
    ),
    content,
  );
}

/**
 * A titled container. Tables in it extend to its edges.
 * @param {{ title: string, description?: Child, actions?: Child }} header
 * @param {Child[]} content
 */
export function panel({ title, description, actions }, ...content) {
  return h(
    "section",
    { class: "panel" },
    h(
      "div",
      { class: "panel-header" },
      h("div", {}, h("h2", {}, title), description && h("p", { class: "description" }, description)),
      actions && h("div", { class: "actions" }, actions),
    ),
    h("div", { class: "panel-body" }, content),
  );
}

/** A container for the main table of a page, which the page's heading names. @param {Child[]} content */
export function card(...content) {
  return h("div", { class: "panel" }, h("div", { class: "panel-body" }, content));
}

/** @param {Child[]} content */
export const stack = (...content) => h("div", { class: "stack" }, content);

/** @param {Child[]} content */
export const columns = (...content) => h("div", { class: "columns" }, content);

/** @param {Child[]} content */
export const muted = (...content) => h("span", { class: "muted" }, content);

/** @param {Child[]} content */
export const note = (...content) => h("p", { class: "description" }, content);

/** @param {Child} text */
export const mono = (text) => h("span", { class: "mono" }, text);

/** Formats the commands between backticks. @param {string} text */
export const withCode = (text) => text.split("`").map((part, index) => (index % 2 ? h("code", {}, part) : part));

/** @param {Child} value Absent values are shown as a dash. */
export const orDash = (value) =>
  value === 0 || (value && !(Array.isArray(value) && value.length === 0))
    ? value
    : h("span", { class: "muted dash" }, "–");

/** @param {Child[]} items */
export const chips = (items) =>
  items.length > 0 &&
  h(
    "span",
    { class: "chips" },
    items.map((item) => h("span", {}, item, " ")),
  );

/** @param {Child[]} items */
export const lines = (items) => items.map((item) => h("div", {}, item));

/**
 * Labelled values in a grid. Falsy entries are skipped.
 * @param {([label: string, value: Child] | false | undefined | "" | 0)[]} entries
 */
export function properties(...entries) {
  const rows = entries.map((entry) => entry && h("div", {}, h("dt", {}, entry[0]), h("dd", {}, orDash(entry[1]))));
  return h("dl", { class: "properties" }, rows.filter(Boolean));
}

/**
 * @param {string} subject
 * @param {string} text
 */
export function copyable(subject, text) {
  return h(
    "span",
    { class: text.length > LONG_VALUE_LENGTH ? "copyable long" : "copyable" },
    mono(text),
    copyButton(subject, () => text),
  );
}

/**
 * @param {string} subject
 * @param {string} text
 */
export function codeBlock(subject, text) {
  return h(
    "div",
    { class: "code" },
    h("pre", { tabindex: 0, role: "group", "aria-label": subject }, text),
    copyButton(subject, () => text),
  );
}

/**
 * @param {Tone} tone
 * @param {Child} label
 */
export function status(tone, label) {
  return h("span", { class: `status ${tone}` }, icon(tone), label);
}

/** @param {string} state A state as an API returns it. */
export function stateBadge(state) {
  return status(STATE_TONES.find(([pattern]) => pattern.test(state))?.[1] ?? "neutral", humanize(state));
}

/**
 * @param {Tone} tone
 * @param {Child} title
 * @param {Child[]} content
 */
export function notice(tone, title, ...content) {
  const body = content.filter(Boolean).map((part) => h("div", {}, part));
  return h("div", { class: `notice ${tone}` }, icon(tone), h("div", {}, title && h("strong", {}, title), body));
}

/**
 * @param {string} title
 * @param {Child} [text]
 * @param {Child} [action]
 */
export function emptyState(title, text, action) {
  return h("div", { class: "empty" }, icon("empty"), h("strong", {}, title), text && h("p", {}, text), action);
}

/**
 * @param {Child} summary
 * @param {Child[]} content
 */
export function disclosure(summary, ...content) {
  return h("details", {}, h("summary", {}, summary), h("div", { class: "stack" }, content));
}

/**
 * A headline figure.
 * @param {string} label
 * @param {Child} value
 */
export function figure(label, value) {
  const id = uniqueId();
  return h(
    "div",
    { class: "figure", role: "group", "aria-labelledby": id },
    h("span", { id }, label),
    h("strong", {}, value),
  );
}
