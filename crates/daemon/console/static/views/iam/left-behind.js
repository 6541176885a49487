// The values that a removed user knows, and the access that they gave: the lists of `strongroom user remove`.

import { accumulate, pages } from "../../api/pages.js";
import { resourceHref } from "../../app/links.js";
import { href, navigate, parameter, reload } from "../../app/router.js";
import { button, link, linkButton, submitButton } from "../../ui/buttons.js";
import { note, notice, page, panel, stack, withCode } from "../../ui/content.js";
import { openDialog } from "../../ui/dialog.js";
import { fill } from "../../ui/dom.js";
import { field, input } from "../../ui/fields.js";
import { refreshButton } from "../../ui/filters.js";
import { form } from "../../ui/form.js";
import { dateTime } from "../../ui/format.js";
import { searchProgress } from "../../ui/loading.js";
import { table } from "../../ui/table.js";

/** @typedef {Responses["strongroom:ListLeftBehind"]} Answer */

/**
 * Without `id`, the page covers everybody who has had this name.
 * @param {string} name
 * @param {string} [id]
 * @param {number} [created]
 */
export const leftBehindHref = (name, id, created) =>
  href(["users", name, "left-behind"], { id, created: created?.toString() });

export function reviewRemovedUser() {
  const name = input({ required: true });
  openDialog("Review a removed user", (close) =>
    form({
      content: field("User name", name, "For a person with single sign-on, the name under which they sign in."),
      actions: [button("Cancel", close, "plain"), submitButton("Review")],
      submit: () => navigate(leftBehindHref(name.value.trim())),
    }),
  );
}

/** @param {string} name */
export function leftBehindPage(name) {
  const [Id, Created] = [parameter("id") || undefined, Number(parameter("created")) || undefined];
  const request = { Principal: name, Id, Created };
  const lists = stack();
  const progress = searchProgress(
    () => accumulate(pages("strongroom:ListLeftBehind", request, (answer) => [answer])),
    (answers, isComplete) => fill(lists, findings(answers, isComplete)),
  );
  return page(
    {
      title: `Left behind by ${name}`,
      parents: [["Users", href(["users"])]],
      description: "Removing a user changes neither what they know nor what they gave to others.",
      actions: [linkButton("View events", href(["audit"], { principal: Id ?? name })), refreshButton(reload)],
    },
    progress,
    lists,
  );
}

/**
 * @param {Answer[]} answers
 * @param {boolean} isComplete
 */
function findings(answers, isComplete) {
  const gaps = [...new Set(answers.flatMap((answer) => answer.IncompleteReasons))];
  return [
    gaps.length > 0 && notice("warning", "These lists may be incomplete", ...gaps.map(withCode)),
    [...new Set(answers.flatMap((answer) => answer.Notes))].map((text) => note(withCode(text))),
    (isComplete || answers.some(({ Values }) => Values.length > 0)) && valuesPanel(answers),
    (isComplete || answers.some(({ Access }) => Access.length > 0)) && accessPanel(answers),
  ];
}

/** @param {Answer[]} answers */
function valuesPanel(answers) {
  const values = answers.flatMap((answer) => answer.Values);
  const list = table(
    "Values to rotate",
    [
      ["Type", (value) => value.Type],
      ["Name", (value) => linked(value.Name, resourceHref(value.Arn))],
      ["Region", (value) => value.Region],
      ["Last read or written", (value) => dateTime(value.Time)],
    ],
    latest(values, (value) => [value.Region, value.Type, value.Name]),
    note("The audit log shows no such value that this user read or wrote."),
  );
  return panel({ title: "Values to rotate", description: answers[0].ValuesExamined }, list);
}

/** @param {Answer[]} answers */
function accessPanel(answers) {
  const given = answers.flatMap((answer) => answer.Access);
  const list = table(
    "Access to review",
    [
      ["What", ({ What }) => What],
      ["Of", ({ Of, OfType }) => linked(Of, OfType ? href([`${OfType}s`, Of]) : resourceHref(Of))],
      ["Time", ({ Time }) => dateTime(Time)],
    ],
    latest(given, ({ What, Of }) => [What, Of]),
    note("The audit log shows nothing of these kinds that this user made for others."),
  );
  const description = `The user made these, and they work until somebody removes them. ${answers[0].AccessExamined}`;
  return panel({ title: "Access to review", description }, list);
}

/** @type {(label: string, address?: string) => Child} */
const linked = (label, address) => (address ? link(label, address) : label);

/**
 * A row can recur on several pages. Returns each once, with its latest time, in the order of the keys.
 * @template {{ Time: number }} T
 * @param {T[]} rows
 * @param {(row: T) => string[]} key
 */
function latest(rows, key) {
  const groups = [...Map.groupBy(rows, (row) => key(row).join("\n"))].sort(([a], [b]) => (a < b ? -1 : 1));
  return groups.map(([, group]) => group.reduce((a, b) => (b.Time > a.Time ? b : a)));
}
