// Finds the fields of a form that a service has refused, by the values that the request took from them.

import { ApiError, hasCode } from "../api/error.js";
import { humanize, number } from "./format.js";

/** @typedef {import("./fields.js").Control} Control */
/** @typedef {{ path: string[], value: string }} Member */
/** @typedef {{ label: string, control?: Control, remedy?: string }} Fault */

const VIOLATION = /at '([^']+)' failed to satisfy constraint: Member must (.*?)(?=; Value |$)/gs;
/** @type {[RegExp, (limit: string) => string][]} */
const CONSTRAINTS = [
  [/^not be null|^have length greater than or equal to 1$/, () => "Enter a value."],
  [/^have length less than or equal to (\d+)/, (limit) => `Shorten it to a length of ${number(Number(limit))}.`],
  [/^have length greater than or equal to (\d+)/, (limit) => `It needs a length of at least ${limit}.`],
  [/^have value less than or equal to (\S+)/, (limit) => `Enter at most ${limit}.`],
  [/^have value greater than or equal to (\S+)/, (limit) => `Enter at least ${limit}.`],
  [/^satisfy regular expression pattern: (.*)/s, (pattern) => `Use only the characters of the pattern ${pattern}`],
  [/^satisfy enum value set: \[(.*)\]/, (values) => `Enter one of ${values}.`],
];
/** The members that some errors are always about. @type {[code: RegExp, member: RegExp][]} */
const SUBJECTS = [
  [/AlreadyExists|^ResourceExists/, /Name$/],
  [/^MalformedPolicy/, /Policy(Document)?$/],
  [/^(InvalidKeyId|EncryptionFailure)/, /KeyId$/],
  [/^InvalidArn/, /Principal$/],
];
/** The message of these errors can quote the member or its value. */
const OF_INPUT = /NotFound|^NoSuch|^Validation|^Invalid(?!Client|Signature|AccessKey)/;

/**
 * @param {unknown} error
 * @param {HTMLFormElement} form
 * @returns {Fault[]}
 */
export function faultsOf(error, form) {
  if (!(error instanceof ApiError)) return [];
  const members = membersOf(error.details.input ?? {});
  const violations = [...error.message.matchAll(VIOLATION)].map(([, place, constraint]) => {
    const path = place.split(".").filter((part) => part !== "member");
    const control = controlOf(
      form,
      members.filter((each) => each.path.join().toLowerCase() === path.join().toLowerCase()),
    );
    const label = control ? labelOf(control) : humanize(path.findLast((part) => /\D/.test(part)));
    return { label, control, remedy: remedyOf(constraint) };
  });
  if (violations.length > 0) return violations;
  const control = controlOf(
    form,
    members.filter((member) => isAbout(error, member)),
  );
  return control ? [{ label: labelOf(control), control }] : [];
}

/**
 * @param {ApiError} error
 * @param {Member} member
 */
function isAbout(error, { path, value }) {
  const name = path.at(-1) ?? "";
  const [, subject] = SUBJECTS.find(([code]) => hasCode(error, code)) ?? [];
  if (subject) return subject.test(name);
  const words = error.message.split(/[.:]?(?:[\s'",]|$)/);
  const isQuoted = words.some((word) => word === value || word.endsWith(`:${value}`));
  return hasCode(error, OF_INPUT) && (isQuoted || (/\D/.test(name) && words.includes(name)));
}

/**
 * Returns the values in a request. As in a violation, the items of a list count from 1.
 * @param {unknown} value
 * @param {string[]} path
 * @returns {Member[]}
 */
function membersOf(value, path = []) {
  if (value === undefined || value === null) return [];
  if (typeof value !== "object") return [{ path, value: String(value) }];
  return Object.entries(value).flatMap(([name, member]) =>
    membersOf(member, [...path, Array.isArray(value) ? String(Number(name) + 1) : name]),
  );
}

/**
 * Returns the only control that holds one of the members. A request can add a prefix, such as `alias/`.
 * @param {HTMLFormElement} form
 * @param {Member[]} members
 */
function controlOf(form, members) {
  const controls = /** @type {Control[]} */ ([...form.querySelectorAll(".field > :is(input, textarea)")]);
  const found = controls.filter((control) => {
    const typed = control.value.trim();
    return (
      typed &&
      members.some(({ value }) => value.trim() === typed || value.endsWith(`/${typed}`) || value.endsWith(`:${typed}`))
    );
  });
  return found.length === 1 ? found[0] : undefined;
}

/** Omits the mark of an optional field. @param {Control} control */
const labelOf = (control) => control.labels?.[0].firstChild?.textContent ?? "";

/** @param {string} constraint */
function remedyOf(constraint) {
  for (const [pattern, remedy] of CONSTRAINTS) {
    const match = pattern.exec(constraint);
    if (match) return remedy(match[1]);
  }
  return `It must ${constraint}.`;
}
