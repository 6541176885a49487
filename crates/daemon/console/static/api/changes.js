// Sends a change. The calls of IAM that can end access go through ApplyIamChange, which has the commands' safeguards.

import { call } from "./client.js";
import { isDenied, isLastAdministrator } from "./error.js";
import { awaitsUpgrade } from "./sessions.js";

/** The operations that ApplyIamChange takes. */
const GUARDED = [
  /^iam:(Attach|Delete|Detach|Put)(User|Group|Role)Policy$/,
  /^iam:(AddUserToGroup|RemoveUserFromGroup|CreatePolicyVersion)$/,
  /^iam:(DeactivateMFADevice|DeleteAccessKey|UpdateAccessKey|UpdateAssumeRolePolicy)$/,
];
const UNGUARDED = "A node runs an earlier version, so open sessions and an owner's shares may remain.";

/**
 * Returns the request of ApplyIamChange that makes `change`, or undefined if that operation does not take it.
 * @param {Change} change
 */
export function guardedRequest({ operation, input }) {
  const isGuarded = GUARDED.some((pattern) => pattern.test(operation));
  return isGuarded ? { ...input, Operation: operation.slice("iam:".length) } : undefined;
}

/**
 * Returns whether the server would refuse `change` to spare the last administrator. A caller that may not ask, or a
 * server that cannot be asked until its upgrade, counts as no. Other errors propagate.
 * @param {Change} change
 */
export function wouldLockOut(change) {
  return call("strongroom:ApplyIamChange", { ...guardedRequest(change), DryRun: true }).then(
    () => false,
    (error) => {
      if (isLastAdministrator(error)) return true;
      if (isDenied(error) || awaitsUpgrade(error)) return false;
      throw error;
    },
  );
}

/**
 * Returns the response, which a guarded change lacks, and notes on the access that may remain.
 * @param {Change} change
 * @param {{ region?: string, Shares?: object }} [options]
 * @returns {Promise<{ response?: unknown, notes: string[] }>}
 */
export async function sendChange(change, { region, Shares } = {}) {
  const [request, send] = [guardedRequest(change), () => call(change.operation, change.input, region)];
  if (!request) return { response: await send(), notes: [] };
  try {
    return { notes: (await call("strongroom:ApplyIamChange", { ...request, Shares }, region)).Notes };
  } catch (error) {
    // A rolling upgrade must not delay a revocation.
    if (Shares || !awaitsUpgrade(error)) throw error;
    await send();
    return { notes: [UNGUARDED] };
  }
}
