// A user's access keys and MFA devices. A new secret exists only in the dialog that shows it.

import { sendChange, wouldLockOut } from "../../api/changes.js";
import { call } from "../../api/client.js";
import { collect, pages } from "../../api/pages.js";
import { awaitsUpgrade } from "../../api/sessions.js";
import { session } from "../../api/worker.js";
import { arnOf, ifAllowed } from "../../app/offers.js";
import { may } from "../../app/own-access.js";
import { button, rowButton } from "../../ui/buttons.js";
import { copyable, emptyState, mono, muted, note, notice, panel, properties, stateBadge } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { checkbox, field, input } from "../../ui/fields.js";
import { dateTime, relativeTime } from "../../ui/format.js";
import { lazy, loaded } from "../../ui/loading.js";
import { InputError } from "../../ui/problem.js";
import { rowActions, table } from "../../ui/table.js";
import { confirmRemoval, nameField } from "./entity.js";
import { certificatesPanel } from "./kmip.js";
import { showKey } from "./new-user.js";

/** @param {string} UserName */
export const accessKeys = (UserName) =>
  collect(pages("iam:ListAccessKeys", { UserName }, (response) => response.AccessKeyMetadata));

/** @param {string} UserName */
export const mfaDevices = (UserName) =>
  collect(pages("iam:ListMFADevices", { UserName }, (response) => response.MFADevices));

/** @param {User} user */
export function credentialsTab(user) {
  const { UserName } = user;
  const keys = async () =>
    table(
      "Access keys",
      [
        ["Access key ID", (key) => mono(key.AccessKeyId)],
        ["Status", (key) => stateBadge(key.Status)],
        ["Created", (key) => dateTime(key.CreateDate)],
        ["Last used", (key) => lazy(lastUsed(key.AccessKeyId))],
        ["Actions", (key) => keyActions(user, key), "shrink"],
      ],
      await accessKeys(UserName),
      emptyState("No access keys"),
    );
  const devices = async () =>
    table(
      "MFA devices",
      [
        ["Identifier", (device) => mono(device.SerialNumber)],
        ["Enabled", (device) => dateTime(device.EnableDate)],
        [
          "Actions",
          ({ SerialNumber: id }) =>
            may("iam:DeactivateMFADevice") && rowButton("Deactivate", id, () => deactivateDevice(user, id)),
          "shrink",
        ],
      ],
      await mfaDevices(UserName),
      emptyState("No MFA devices"),
    );
  const create = may("iam:CreateAccessKey") && button("Create access key", () => createKey(user));
  const register = button("Register MFA device", () => createDevice(user));
  const actions =
    may("iam:EnableMFADevice") && ifAllowed(register, "iam:CreateVirtualMFADevice", arnOf("devices", UserName));
  return [
    may("iam:ListAccessKeys") && panel({ title: "Access keys", actions: create }, loaded(keys)),
    may("iam:ListMFADevices") && panel({ title: "MFA devices", actions }, loaded(devices)),
    may("iam:ListSigningCertificates") && certificatesPanel(user),
  ];
}

/** @param {string} AccessKeyId */
async function lastUsed(AccessKeyId) {
  const { AccessKeyLastUsed } = await call("iam:GetAccessKeyLastUsed", { AccessKeyId });
  return relativeTime(AccessKeyLastUsed?.LastUsedDate) ?? muted("None recorded");
}

/**
 * @param {User} user
 * @param {{ AccessKeyId: string, Status: string }} key
 */
function keyActions({ UserName, UserId }, { AccessKeyId, Status }) {
  /** @type {(verb: string, consequence: string, operation: Operation, more?: object) => Child} */
  const action = (verb, consequence, operation, more) =>
    may(operation) &&
    rowButton(verb, AccessKeyId, () => {
      const end = verb === "Activate" ? undefined : checkbox("End the sessions that it started", { checked: true });
      const [request, success] = [{ UserName, AccessKeyId, ...more }, `${verb}d access key ${AccessKeyId}.`];
      const leaked = checkbox("This key has leaked, so revoke it even if no administrator remains");
      const override = h("div", { hidden: true }, leaked.element);
      async function send() {
        if (!end?.control.checked) return void (await sendChange({ operation, input: request }));
        const objection = !leaked.control.checked && (await lockoutObjection({ operation, input: request }));
        if (objection) {
          override.hidden = false;
          throw objection;
        }
        // One call does both, because the key may be the caller's own.
        const revocation = { User: UserName, AccessKeyId, Deactivate: verb === "Deactivate" };
        const { Notes } = await call("strongroom:RevokeAccessKey", revocation).catch(async (error) => {
          if (!awaitsUpgrade(error)) throw error;
          await call(operation, request);
          return { Notes: ["Its sessions stay valid for up to 36 hours, because a node runs an earlier version."] };
        });
        return Notes.length > 0 ? [success, ...Notes].join(" ") : undefined;
      }
      confirmChange({
        title: `${verb} access key`,
        content: [
          properties(["Access key ID", mono(AccessKeyId)], ["Last used", lazy(lastUsed(AccessKeyId))]),
          note(consequence),
          end?.element,
          override,
          Status === "Active" &&
            UserId === session().owner &&
            notice("warning", "This is your own access key", "If you signed in with it, you lose access at once."),
        ],
        confirm: verb,
        variant: verb === "Activate" ? "primary" : "danger",
        changes: () => [{ operation, input: request }],
        send,
        success,
      });
    });
  return rowActions(
    Status === "Active"
      ? action("Deactivate", "Calls with this key fail until you activate it.", "iam:UpdateAccessKey", {
          Status: "Inactive",
        })
      : action("Activate", "Anyone who has this key can use it again.", "iam:UpdateAccessKey", { Status: "Active" }),
    action("Delete", "You cannot restore the key. If you are not sure, deactivate it first.", "iam:DeleteAccessKey"),
  );
}

/**
 * A revocation is never refused, so this keeps a slip in a routine rotation from locking everybody out.
 * @param {Change} change
 */
function lockoutObjection(change) {
  /** @type {(title: string, remedy: string) => InputError} */
  const objection = (title, remedy) =>
    new InputError(title, `Nothing was changed. ${remedy} If the key has leaked, say so above and confirm again.`);
  return wouldLockOut(change).then(
    (isLockout) =>
      isLockout &&
      objection(
        "This could lock out the last administrator",
        "First create another access key, or add another administrator.",
      ),
    (error) =>
      objection(
        "It is unknown whether an administrator would remain",
        `The check failed (${error.message.replace(/\.$/, "")}). Try again.`,
      ),
  );
}

/** @param {User} user */
function createKey({ UserName }) {
  confirmChange({
    title: "Create access key",
    content: note(`The key has all permissions of ${UserName}, and does not expire.`),
    confirm: "Create access key",
    changes: () => [{ operation: "iam:CreateAccessKey", input: { UserName } }],
    success: "Created the access key.",
    then: ({ AccessKey }) => showKey(UserName, AccessKey),
  });
}

/** @param {User} user */
function createDevice(user) {
  const name = nameField("Device name", 128, user.UserName);
  const replace = checkbox("Replace an unassigned device of this name, such as a deactivated one");
  function changes() {
    const SerialNumber = `arn:${session().partition}:iam::${session().account}:mfa/${name.value()}`;
    /** @type {Change[]} */
    const list = [{ operation: "iam:CreateVirtualMFADevice", input: { VirtualMFADeviceName: name.value() } }];
    if (replace.control.checked) list.unshift({ operation: "iam:DeleteVirtualMFADevice", input: { SerialNumber } });
    return list;
  }
  confirmChange({
    title: "Register MFA device",
    content: [note("You need an authenticator app for the next step."), name.element, replace.element],
    confirm: "Next",
    changes,
    success: "Created the device. It stays unassigned until you enter its codes.",
    then: ({ VirtualMFADevice }) => enableDevice(user, VirtualMFADevice),
  });
}

/**
 * @param {User} user
 * @param {Responses["iam:CreateVirtualMFADevice"]["VirtualMFADevice"]} device
 */
function enableDevice({ UserName }, { SerialNumber, Base32StringSeed, QRCodePNG }) {
  const code = () =>
    input({ required: true, inputmode: "numeric", pattern: "\\d{6}", "data-invalid": "Enter six digits." });
  const [first, second] = [code(), code()];
  const steps = note("Scan the QR code or type the secret key. Then enter two consecutive codes.");
  steps.dataset.leaveWarning = "The device is not registered yet, and you cannot see its secret key again.";
  confirmChange({
    title: "Set up the authenticator app",
    content: [
      steps,
      h("img", { class: "qr-code", src: `data:image/png;base64,${QRCodePNG}`, alt: "QR code of the secret key" }),
      properties(["Secret key", copyable("secret key", atob(Base32StringSeed))]),
      h("div", { class: "field-row" }, field("First code", first), field("Second code", second)),
    ],
    confirm: "Register device",
    changes: () => [
      {
        operation: "iam:EnableMFADevice",
        input: { UserName, SerialNumber, AuthenticationCode1: first.value, AuthenticationCode2: second.value },
      },
    ],
    success: "Registered the MFA device.",
  });
}

/**
 * @param {User} user
 * @param {string} SerialNumber
 */
function deactivateDevice({ UserName }, SerialNumber) {
  confirmRemoval(
    "Deactivate MFA device",
    `${UserName} can no longer satisfy policies that require MFA with this device.`,
    { operation: "iam:DeactivateMFADevice", input: { UserName, SerialNumber } },
    "Deactivated the MFA device.",
  );
}
