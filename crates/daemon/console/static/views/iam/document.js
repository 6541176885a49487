// The field for an IAM policy. The server validates policies, but does not say which statement is wrong.

import { notice } from "../../ui/content.js";
import { editor, field } from "../../ui/fields.js";
import { parseJsonInput } from "../../ui/form.js";
import { indentJson } from "../../ui/format.js";
import { InputError } from "../../ui/problem.js";
import { statementsOf } from "../access/statements.js";

/** @typedef {"permissions" | "trust"} PolicyType */

const OPTIONAL_ELEMENTS = ["Sid", "Effect", "Condition"];
/** A statement needs each of these, or its Not form. */
const REQUIRED_ELEMENTS = { permissions: ["Action", "Resource"], trust: ["Action", "Principal"] };

/** @param {object} statement */
export const policyOf = (statement) => JSON.stringify({ Version: "2012-10-17", Statement: [statement] });

/**
 * @param {PolicyType} type
 * @param {string} [initial] The default is an outline that is not yet valid.
 */
export function documentField(type, initial = "") {
  const control = editor(indentJson(initial || policyOf({ Effect: "Allow", Action: [], Resource: [] })), 18);
  return {
    element: field(type === "trust" ? "Trust policy" : "Policy document", control),
    /** @throws {InputError} */
    value() {
      const faults = findFaults(type, parseJsonInput("policy", control.value));
      if (faults.length > 0) throw new InputError("The policy is not valid", faults.join(" "));
      return control.value;
    },
  };
}

/** Warns of a statement that allows everything, or trusts everyone. @param {string} text A valid policy. */
export function breadthWarning(text) {
  /** @param {unknown} value */
  const isAny = (value) => [value].flat().some((each) => ["*", "*:*", "arn:*"].includes(String(each)));
  const allows = statementsOf(JSON.parse(text)).filter(({ Effect, Condition }) => Effect === "Allow" && !Condition);
  if (allows.some(({ Principal }) => isAny(Principal?.AWS))) {
    return notice("warning", "This policy trusts every account", "Principals of any account can assume the role.");
  }
  return (
    allows.some(({ Action, Resource }) => isAny(Action) && isAny(Resource)) &&
    notice("warning", "This policy allows every action on every resource", "It gives administrator access.")
  );
}

/**
 * @param {PolicyType} type
 * @param {any} policy
 */
function findFaults(type, policy) {
  const statements = statementsOf(policy ?? {});
  if (statements.length === 0) return ["It has no Statement."];
  return statements.flatMap((statement, index) =>
    statementFaults(REQUIRED_ELEMENTS[type], statement ?? {}).map((fault) => `Statement ${index + 1} ${fault}.`),
  );
}

/**
 * @param {string[]} required
 * @param {any} statement
 */
function statementFaults(required, statement) {
  if (typeof statement !== "object") return ["is not an object"];
  const known = [...OPTIONAL_ELEMENTS, ...required.flatMap((name) => [name, `Not${name}`])];
  /** @param {string} name */
  const isMissing = (name) => [statement[name] ?? statement[`Not${name}`] ?? []].flat().length === 0;
  return [
    ...(["Allow", "Deny"].includes(statement.Effect) ? [] : ['needs the Effect "Allow" or "Deny"']),
    ...required.filter(isMissing).map((name) => `has no ${name}`),
    ...Object.keys(statement)
      .filter((name) => !known.includes(name))
      .map((name) => `cannot have the element ${name}`),
  ];
}
