// Shows the authorizer's decision for one principal, action and resource.

import { call } from "../../api/client.js";
import { chips, codeBlock, lines, mono, note, notice, properties } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { pairEditor } from "../../ui/fields.js";
import { indentJson } from "../../ui/format.js";

/** @typedef {{ Principal: string, Action: string, Resource?: string, Context?: ReturnType<typeof toContext> }} Question */

/** @type {Record<string, string>} */
const POLICY_TYPES = {
  guardrail: "Guardrail",
  resource: "Resource policy",
  identity: "Identity policy",
  boundary: "Permissions boundary",
  session: "Session policy",
};

/** @param {string} reason A clause from the server. */
export const sentence = (reason) => `${reason.charAt(0).toUpperCase()}${reason.slice(1)}.`;

/** @param {[string, string][]} [initial] */
export const contextEditor = (initial) => pairEditor(["Condition key", "Value"], "Add condition key", initial);

/** A key that is repeated has several values. @param {[string, string][]} pairs */
export function toContext(pairs) {
  const entries = [...Map.groupBy(pairs, ([key]) => key)].map(([Key, rows]) => ({
    Key,
    Values: rows.map(([, value]) => value),
  }));
  return entries.length > 0 ? entries : undefined;
}

/** @param {Question} question */
export async function explanation(question) {
  const answer = await call("strongroom:ExplainAccess", question);
  const verdict = answer.Allowed
    ? "Allowed"
    : answer.Decision === "explicit-deny"
      ? "Explicitly denied"
      : "Not allowed";
  const missing = answer.MissingContextKeys ?? [];
  return [
    notice(answer.Allowed ? "success" : "danger", verdict, sentence(answer.Reason)),
    properties(
      ["Principal", mono(answer.Principal)],
      ["Action", mono(answer.Action)],
      ["Resource", mono(answer.Resource)],
      Boolean(answer.RelatedGrantIds?.length) && [
        "Grants with unmet conditions",
        lines((answer.RelatedGrantIds ?? []).map(mono)),
      ],
      answer.GrantId && ["Grant ID", mono(answer.GrantId)],
    ),
    missing.length > 0 &&
      notice(
        "info",
        "The result can depend on the request",
        "Policies test these condition keys, whose values are absent or assumed here:",
        chips(missing),
      ),
    answer.Statements.map(statement),
    (answer.Notes ?? []).map((text) => note(text)),
    properties([
      "Policies evaluated",
      chips(answer.Policies.map(({ PolicyType, Policy }) => `${POLICY_TYPES[PolicyType] ?? PolicyType}: ${Policy}`)) ||
        "None",
    ]),
  ];
}

/** @param {DecidingStatement} deciding */
export function statement({ PolicyType, Policy, Number: position, Sid, Text, Conditions }) {
  const absence = Conditions
    ? "The statement is too long for the audit log."
    : "You are not allowed to read this policy.";
  const title = `${POLICY_TYPES[PolicyType] ?? PolicyType}: ${Policy}, statement ${position}${Sid ? ` (${Sid})` : ""}`;
  return h(
    "div",
    { class: "statement" },
    h("h3", {}, title),
    Text ? codeBlock(title, indentJson(Text)) : note(absence),
    Conditions &&
      Conditions.length > 0 &&
      properties([
        "Values in this call",
        lines(
          Conditions.map(({ Key, Values }) => mono(`${Key}: ${Values.length > 0 ? Values.join(", ") : "(absent)"}`)),
        ),
      ]),
  );
}
