// A stored policy shows a deleted user or role by its unique ID, which PutKeyPolicy does not accept.

import { chips, mono, notice } from "../../ui/content.js";
import { statementsOf } from "../access/statements.js";

const ELEMENTS = ["Principal", "NotPrincipal"];

/** @param {unknown} principal */
export const isDeletedPrincipal = (principal) => /^A(IDA|ROA)[A-Z\d]+(:.*)?$/.test(String(principal));

/**
 * @param {string} text Any text that the user typed.
 * @returns {string[]}
 */
export function deletedPrincipals(text) {
  try {
    const named = statementsOf(JSON.parse(text)).flatMap((statement) =>
      ELEMENTS.flatMap((element) => statement[element]?.AWS ?? []),
    );
    return [...new Set(named.filter(isDeletedPrincipal))];
  } catch {
    return [];
  }
}

/**
 * @param {string[]} ids
 * @param {Child} [action]
 */
export function deletedPrincipalsNotice(ids, action) {
  return (
    ids.length > 0 &&
    notice(
      "warning",
      "This policy names deleted users or roles",
      chips(ids.map(mono)),
      "They have no access. You must remove them before you can save a change to the policy.",
      action,
    )
  );
}

/** Returns a policy that gives every existing principal the same access. @param {string} text */
export function withoutDeletedPrincipals(text) {
  // JavaScript would round a long number in a condition, so numbers pass through as wrapped text.
  const policy = JSON.parse(
    text.replace(/"(?:[^"\\]|\\.)*"|(-?\d[\d.eE+-]*)/g, (token, number) => (number ? `{"#":"${number}"}` : token)),
  );
  const cleaned = JSON.stringify({ ...policy, Statement: statementsOf(policy).flatMap(cleanStatement) }, null, 2);
  return cleaned.replace(/\{\n *"#": "([^"]+)"\n *\}/g, "$1");
}

/** @param {any} statement */
function cleanStatement(statement) {
  const element = ELEMENTS.find((name) => [statement[name]?.AWS].flat().some(isDeletedPrincipal));
  if (!element) return [statement];
  const { AWS, ...others } = statement[element];
  const kept = [AWS].flat().filter((principal) => !isDeletedPrincipal(principal));
  const principals = kept.length > 0 ? { AWS: kept, ...others } : others;
  if (Object.keys(principals).length > 0) return [{ ...statement, [element]: principals }];
  // A denial for everyone except nobody applies to everyone. Any other statement has no effect.
  const deniesEveryone = element === "NotPrincipal" && statement.Effect === "Deny";
  return deniesEveryone ? [{ ...statement, NotPrincipal: undefined, Principal: "*" }] : [];
}
