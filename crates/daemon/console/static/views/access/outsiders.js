// Rows for other accounts, services and single sessions. ListEffectiveAccess names them only in its notes.

import { parseArn } from "../../api/arn.js";
import { call } from "../../api/client.js";
import { isDenied } from "../../api/error.js";
import { session } from "../../api/worker.js";

/** @typedef {import("./effective.js").Findings} Findings */
/** @typedef {{ rows: EffectiveAccess[], deniedArns: string[] }} Outsiders */

const NAMED_BY_KEY = / also admits /;
const TRUSTED_BY_ROLE = /^(\S+) can assume (role\/\S+), if its own policies allow that\.$/;
const NEEDS = "strongroom:ListAccess, kms:GetKeyPolicy and kms:ListGrants";

/**
 * Returns those whom the policies and grants of some keys admit, as in the key report.
 * @param {string[]} arns
 * @returns {Promise<Outsiders>}
 */
export async function readOutsiders(arns) {
  const lists = await Promise.all(arns.map(outsidersOf));
  return { rows: lists.flatMap((rows) => rows ?? []), deniedArns: arns.filter((_, index) => !lists[index]) };
}

/**
 * Returns undefined if the call is denied.
 * @param {string} Arn
 * @returns {Promise<EffectiveAccess[] | undefined>}
 */
async function outsidersOf(Arn) {
  const input = { Resource: Arn, Actions: ["kms:DescribeKey"], IncludeOthers: true, Limit: 1 };
  try {
    const { Others = [] } = await call("strongroom:ListAccess", input, parseArn(Arn)?.region);
    return Others.map(({ Principal, Actions, DependsOn }) => {
      const conditions = DependsOn.length > 0 ? `; it depends on ${DependsOn.join(", ")}` : "";
      const Reason = `by the key policy or a grant${conditions}`;
      return { Principal, Type: "key", Name: Arn, Arn, Level: "", Actions, Reason };
    });
  } catch (error) {
    if (isDenied(error)) return undefined;
    throw error;
  }
}

/**
 * Replaces the notes about outsiders with rows. A note stays unless a row says the same.
 * @param {Findings} findings
 * @param {Outsiders} [outsiders]
 * @returns {Findings}
 */
export function separateOutsiders({ rows, notes }, outsiders) {
  const direct = Map.groupBy(
    rows.filter((row) => !row.Role && row.Actions.length > 0),
    (row) => row.Principal,
  );
  const assumers = notes.flatMap((note) => {
    const [, Principal, Role] = TRUSTED_BY_ROLE.exec(note) ?? [];
    return (direct.get(Role) ?? []).map((row) => ({ ...row, Principal, Role, Permissions: undefined }));
  });
  const hasAll = outsiders?.deniedArns.length === 0;
  const gaps = (outsiders?.deniedArns ?? []).map(
    (arn) => `The table omits other accounts in ${parseArn(arn)?.region}: you need ${NEEDS} on the key.`,
  );
  return {
    rows: [...rows, ...assumers, ...(outsiders?.rows ?? [])],
    notes: [...gaps, ...notes.filter((note) => !TRUSTED_BY_ROLE.test(note) && !(hasAll && NAMED_BY_KEY.test(note)))],
  };
}

/** Words the key report's names for groups of principals. Any other name is unchanged. @param {string} principal */
export function outsiderLabel(principal) {
  if (principal === "*") return "Everyone (*)";
  if (principal === "service:*") return "Any service";
  const arn = parseArn(principal);
  if (arn?.resource !== "*") return principal;
  return arn.account === session().account ? "Principals that you may not evaluate" : `Account ${arn.account}`;
}
