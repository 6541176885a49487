// Ends the sessions whose source a change has ended. The calls of IAM leave them valid, as in AWS.

import { call } from "./client.js";
import { hasCode } from "./error.js";

/**
 * Returns whether the server cannot end sessions until its upgrade is finalized.
 * @param {unknown} error
 */
export const awaitsUpgrade = (error) => hasCode(error, /^(Unsupported|Unknown)Operation/);

/**
 * Ends the sessions of a role after a change that has succeeded, and returns a warning if some may remain.
 * @param {string} Name
 */
export function endRoleSessions(Name) {
  return call("strongroom:RevokeSessions", { Type: "role", Name }).then(
    ({ Notes }) => Notes.join(" "),
    (error) => `Open sessions of roles may remain for up to 12 hours: ${error.message}`,
  );
}
