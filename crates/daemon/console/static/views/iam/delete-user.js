// Deletes a user with the operation of `strongroom user remove`, which also ends the person's role sessions.

import { call } from "../../api/client.js";
import { hasCode, isDenied, optional } from "../../api/error.js";
import { href, navigate, reload } from "../../app/router.js";
import { button, submitButton } from "../../ui/buttons.js";
import { lines, note, notice, withCode } from "../../ui/content.js";
import { openDialog } from "../../ui/dialog.js";
import { fill, h } from "../../ui/dom.js";
import { confirmationField } from "../../ui/fields.js";
import { flash } from "../../ui/flash.js";
import { form } from "../../ui/form.js";
import { loaded } from "../../ui/loading.js";
import { sharesChoice } from "../../ui/shares.js";
import { table } from "../../ui/table.js";
import { asFailedRead } from "../access/change.js";
import { mfaDevices } from "./credentials.js";
import { deleteIamUser } from "./deletion.js";
import { clientWarning } from "./kmip.js";

/** RemovePrincipal needs these actions for every user. IAM's calls can do without them. */
const EXTRA_ACTION = /perform: (strongroom:RemovePrincipal|iam:GetUserPolicy|iam:PutUserPermissionsBoundary)\b/;

/** @param {User} user */
export function deleteUser(user) {
  const name = user.UserName;
  // The ID keeps a new user of the same name from being deleted instead.
  const input = { Principal: `user/${name}`, Id: user.UserId };
  const doubt = h("div", { role: "status", hidden: true });
  const shares = sharesChoice();

  /** @param {string[]} devices */
  async function submit(devices) {
    const request = { ...input, Shares: shares.value() };
    // A refusal of the choice changes nothing.
    if (request.Shares) await call("strongroom:RemovePrincipal", { ...request, DryRun: true }).catch(asFailedRead);
    // The message of a refusal says what was done. Other failures cannot.
    const { Notes } = await call("strongroom:RemovePrincipal", request).catch((error) => {
      dialog.addEventListener("close", reload);
      const remedy = `${name} may have lost its own access, but not its role sessions. Delete it again to finish.`;
      fill(doubt, notice("warning", "The deletion may be incomplete", remedy));
      doubt.hidden = false;
      throw error;
    });
    for (const device of devices) Notes.push(...(await deleteDevice(device)));
    dialog.removeEventListener("close", reload);
    dialog.close();
    navigate(href(["users"]));
    // A note can say that some sessions stay valid.
    const warnings = Notes.map(withCode);
    if (warnings.length > 0) flash(lines([`Deleted ${name}.`, ...warnings]), "warning");
    else flash(`Deleted ${name}, and ended its sessions.`);
  }

  const dialog = openDialog("Delete user", (close) =>
    loaded(async () => {
      const [plan, warning, devices = []] = await Promise.all([
        call("strongroom:RemovePrincipal", { ...input, DryRun: true }).catch((error) =>
          isUnavailable(error) ? undefined : asFailedRead(error),
        ),
        clientWarning(user),
        optional(mfaDevices(name), /^AccessDenied/),
      ]);
      if (!plan) {
        if (dialog.open) deleteIamUser(user);
        return undefined;
      }
      const { Holdings } = plan;
      shares.show(plan.Orphaned);
      return form({
        content: [
          warning,
          note(`This deletes ${name} and ends its sessions, also those of roles. You cannot undo a deletion.`),
          Holdings.length > 0 && table("Attachments", [["It loses", (holding) => holding]], Holdings),
          note("Key policies that name it do not apply to a new user with the same name."),
          note(withCode("`strongroom user remove` does the same, and also lists the secrets to rotate.")),
          shares.element,
          confirmationField("Confirm the name", name),
          doubt,
        ],
        actions: [button("Cancel", close, "plain"), submitButton("Delete user", "danger")],
        submit: () => submit(devices.map((device) => device.SerialNumber)),
      });
    }),
  );
}

/**
 * RemovePrincipal only unassigns an MFA device. Returns a note if it remains.
 * @param {string} SerialNumber
 */
function deleteDevice(SerialNumber) {
  return optional(call("iam:DeleteVirtualMFADevice", { SerialNumber }), /^NoSuchEntity/).then(
    () => [],
    (error) => [`The unassigned MFA device ${SerialNumber} could not be deleted: ${error.message}`],
  );
}

/**
 * Returns whether the operation waits for the end of an upgrade, or the caller may use only IAM's calls.
 * @param {Error} error
 */
function isUnavailable(error) {
  return (isDenied(error) && EXTRA_ACTION.test(error.message)) || hasCode(error, /^(Unsupported|Unknown)Operation/);
}
