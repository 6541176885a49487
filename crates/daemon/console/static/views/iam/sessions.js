// The sessions of a role. Until an upgrade is finalized, a policy revokes them by their time of issue.

import { call, sleep } from "../../api/client.js";
import { awaitsUpgrade } from "../../api/sessions.js";
import { request, session } from "../../api/worker.js";
import { reload } from "../../app/router.js";
import { button, submitButton } from "../../ui/buttons.js";
import { muted, note, notice, properties } from "../../ui/content.js";
import { openDialog } from "../../ui/dialog.js";
import { flash } from "../../ui/flash.js";
import { form } from "../../ui/form.js";
import { relativeTime } from "../../ui/format.js";

/** IAM User Guide, "Revoke IAM role temporary security credentials". */
const REVOCATION_POLICY = "AWSRevokeOlderSessions";
/** Covers the rounding of the server's time to seconds, and a second between the clocks of nodes. */
const MARGIN_MILLISECONDS = 2000;

/** @param {Role} role */
export const roleLastUsed = (role) =>
  relativeTime(role.RoleLastUsed?.LastUsedDate) ?? muted(role.RoleLastUsed === undefined ? "Unknown" : "None recorded");

/** @param {Role} role */
const isOwnRole = (role) => session().arn.includes(`:assumed-role/${role.RoleName}/`);

/** @param {Role} role */
export function revokeSessions(role) {
  const { RoleName } = role;
  const dialog = openDialog("Revoke sessions", (close) =>
    form({
      content: [
        properties(["Role", RoleName], ["Last used", roleLastUsed(role)]),
        note("All current sessions of this role end, and so do those of other roles that were assumed from it."),
        note("Anyone whom the role trusts can start a new session, so remove that access first."),
        isOwnRole(role) &&
          notice("warning", "This includes your own session", "You must sign in or switch roles again."),
      ],
      actions: [button("Cancel", close, "plain"), submitButton("Revoke sessions", "danger")],
      async submit() {
        const { Notes } = await call("strongroom:RevokeSessions", { Type: "role", Name: RoleName }).catch((error) => {
          if (!awaitsUpgrade(error)) throw error;
          return revokeByPolicy(RoleName);
        });
        dialog.close();
        reload();
        flash([`Revoked the sessions of ${RoleName}.`, ...Notes].join(" "), Notes.length > 0 ? "warning" : "success");
      },
    }),
  );
}

/** @param {string} RoleName */
async function revokeByPolicy(RoleName) {
  // The browser's clock can be minutes behind, which would spare the newest sessions.
  const now = await request({ type: "serverTime" });
  const Condition = { DateLessThan: { "aws:TokenIssueTime": new Date(now + MARGIN_MILLISECONDS).toISOString() } };
  const policy = { Version: "2012-10-17", Statement: [{ Effect: "Deny", Action: "*", Resource: "*", Condition }] };
  await call("iam:PutRolePolicy", { RoleName, PolicyName: REVOCATION_POLICY, PolicyDocument: JSON.stringify(policy) });
  // A session that starts after the confirmation must work.
  await sleep(MARGIN_MILLISECONDS);
  const limits =
    `The upgrade is not finalized, so the inline policy ${REVOCATION_POLICY} denies them; keep it until they have ` +
    "expired. Sessions of other roles that were assumed from this one continue.";
  return { Notes: [limits] };
}
