// Everything that IAM requires to be removed before it deletes a role, in the order of removal.

import { collect, pages } from "../../api/pages.js";
import { policiesOf } from "./policies.js";

/** @typedef {{ name: Child, effect: string, changes: Change[] }} Attachment */
/** @typedef {[type: string, list: Promise<Attachment[]>]} AttachmentList */

/**
 * @param {string} RoleName
 * @returns {AttachmentList[]}
 */
export function roleAttachments(RoleName) {
  const profiles = pages("iam:ListInstanceProfilesForRole", { RoleName }, (page) =>
    page.InstanceProfiles.map(({ InstanceProfileName }) =>
      attachment(InstanceProfileName, "Remove role", "iam:RemoveRoleFromInstanceProfile", {
        RoleName,
        InstanceProfileName,
      }),
    ),
  );
  return [
    ["Instance profile", collect(profiles)],
    ["Policy", policies(RoleName)],
  ];
}

/** @param {string} RoleName */
async function policies(RoleName) {
  return (await policiesOf("Role", RoleName)).map(({ name, arn }) =>
    arn
      ? attachment(name, "Detach", "iam:DetachRolePolicy", { RoleName, PolicyArn: arn })
      : attachment(name, "Delete", "iam:DeleteRolePolicy", { RoleName, PolicyName: name }),
  );
}

/**
 * @param {Child} name
 * @param {string} effect
 * @param {Operation} operation
 * @param {Change["input"]} input
 * @returns {Attachment}
 */
function attachment(name, effect, operation, input) {
  return { name, effect, changes: [{ operation, input }] };
}
