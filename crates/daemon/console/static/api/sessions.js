// Ends the sessions whose source or right a change has ended. The calls of IAM leave them valid, as in AWS.

import { call } from "./client.js";
import { hasCode } from "./error.js";
import { collect, pages } from "./pages.js";

/** The changes of a user, group or role after which it may be unable to assume a role. A new policy can deny that. */
const OF_PRINCIPAL = /^iam:(?:Attach|Delete|Detach|Put)(User|Group|Role)Policy$/;
const OF_MEMBER = /^iam:(AddUserToGroup|RemoveUserFromGroup)$/;
/** These seldom take a right away, so a failure is not worth a warning. */
const ADDITION = /^iam:(Add|Attach)/;

/**
 * Returns whether the server cannot end sessions until its upgrade is finalized.
 * @param {unknown} error
 */
export const awaitsUpgrade = (error) => hasCode(error, /^(Unsupported|Unknown)Operation/);

/**
 * Ends sessions after a change that has succeeded, and returns a warning if some may remain.
 * @param {{ Type: string, Name: unknown, DisallowedOnly?: boolean, DeletedId?: string }} input
 */
export function endSessions(input) {
  return call("strongroom:RevokeSessions", input).then(({ Notes }) => Notes.join(" "), remaining);
}

/**
 * Ends the sessions that nobody could start again after `change`, and returns a warning if some may remain.
 * @param {Change} change
 */
export async function endDisallowedSessions(change) {
  const warnings = new Set();
  try {
    for (const [kind, Name] of await affected(change)) {
      warnings.add(await endSessions({ Type: kind.toLowerCase(), Name, DisallowedOnly: true }));
    }
  } catch (error) {
    warnings.add(remaining(error));
  }
  return ADDITION.test(change.operation) ? "" : [...warnings].join(" ").trim();
}

/**
 * Returns the type and name of each principal whose permissions `change` has changed.
 * @param {Change} change
 * @returns {Promise<[string, unknown][]>}
 */
async function affected({ operation, input }) {
  const kind = OF_MEMBER.test(operation) ? "User" : OF_PRINCIPAL.exec(operation)?.[1];
  if (kind) return [[kind, input[`${kind}Name`]]];
  /** @type {[string, unknown][]} */
  const found = [];
  if (operation !== "iam:CreatePolicyVersion") return found;
  const source = pages("iam:ListEntitiesForPolicy", { PolicyArn: input.PolicyArn }, (response) => [response]);
  for (const page of await collect(source)) {
    for (const { UserName } of page.PolicyUsers) found.push(["User", UserName]);
    for (const { GroupName } of page.PolicyGroups) found.push(["Group", GroupName]);
    for (const { RoleName } of page.PolicyRoles) found.push(["Role", RoleName]);
  }
  return found;
}

/** @param {unknown} error */
function remaining(error) {
  return `Open sessions of roles may remain for up to 12 hours: ${error instanceof Error ? error.message : error}`;
}
