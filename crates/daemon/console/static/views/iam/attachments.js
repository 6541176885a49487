// Everything that IAM requires to be removed before it deletes a user or a role, in the order of removal.

import { call } from "../../api/client.js";
import { optional } from "../../api/error.js";
import { collect, pages } from "../../api/pages.js";
import { mono } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { lazy } from "../../ui/loading.js";
import { accessKeys, lastUsed, mfaDevices } from "./credentials.js";
import { policiesOf } from "./policies.js";

/** @typedef {{ name: Child, effect: string, changes: Change[] }} Attachment */
/** @typedef {[type: string, list: Promise<Attachment[]>]} AttachmentList */

/**
 * @param {string} UserName
 * @returns {AttachmentList[]}
 */
export function userAttachments(UserName) {
  const user = { UserName };
  const keys = async () =>
    (await accessKeys(UserName)).map(({ AccessKeyId }) => {
      const name = [mono(AccessKeyId), h("small", {}, "Last used: ", lazy(lastUsed(AccessKeyId)))];
      return attachment(name, "Delete", "iam:DeleteAccessKey", { UserName, AccessKeyId });
    });
  const password = async () =>
    (await optional(call("iam:GetLoginProfile", user), /^NoSuchEntity/))
      ? [attachment("Login profile", "Delete", "iam:DeleteLoginProfile", user)]
      : [];
  const certificates = pages("iam:ListSigningCertificates", user, (page) =>
    page.Certificates.map(({ CertificateId }) =>
      attachment(mono(CertificateId), "Delete", "iam:DeleteSigningCertificate", { UserName, CertificateId }),
    ),
  );
  const sshKeys = pages("iam:ListSSHPublicKeys", user, (page) =>
    page.SSHPublicKeys.map(({ SSHPublicKeyId }) =>
      attachment(mono(SSHPublicKeyId), "Delete", "iam:DeleteSSHPublicKey", { UserName, SSHPublicKeyId }),
    ),
  );
  const devices = async () =>
    (await mfaDevices(UserName)).map(({ SerialNumber }) => {
      const device = attachment(mono(SerialNumber), "Delete", "iam:DeactivateMFADevice", { UserName, SerialNumber });
      device.changes.push({ operation: "iam:DeleteVirtualMFADevice", input: { SerialNumber } });
      return device;
    });
  const groups = pages("iam:ListGroupsForUser", user, (page) =>
    page.Groups.map(({ GroupName }) =>
      attachment(GroupName, "Remove user", "iam:RemoveUserFromGroup", { UserName, GroupName }),
    ),
  );
  return [
    ["Access key", keys()],
    ["Password", password()],
    ["Signing certificate", collect(certificates)],
    ["SSH key", collect(sshKeys)],
    ["MFA device", devices()],
    ["Group", collect(groups)],
    ["Policy", policies("User", UserName)],
  ];
}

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
    ["Policy", policies("Role", RoleName)],
  ];
}

/**
 * @param {"User" | "Role"} kind
 * @param {string} owner
 */
async function policies(kind, owner) {
  const input = { [`${kind}Name`]: owner };
  return (await policiesOf(kind, owner)).map(({ name, arn }) =>
    arn
      ? attachment(name, "Detach", `iam:Detach${kind}Policy`, { ...input, PolicyArn: arn })
      : attachment(name, "Delete", `iam:Delete${kind}Policy`, { ...input, PolicyName: name }),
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
