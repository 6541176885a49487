// Deletes a user, group or role with the operation of the `remove` commands, which plans and checks each step.

import { call } from "../../api/client.js";
import { may } from "../../app/own-access.js";
import { href, navigate, reload } from "../../app/router.js";
import { button, submitButton } from "../../ui/buttons.js";
import { lines, note, notice, properties, withCode } from "../../ui/content.js";
import { openDialog } from "../../ui/dialog.js";
import { fill, h } from "../../ui/dom.js";
import { confirmationField } from "../../ui/fields.js";
import { flash } from "../../ui/flash.js";
import { form } from "../../ui/form.js";
import { loaded } from "../../ui/loading.js";
import { sharesChoice } from "../../ui/shares.js";
import { table } from "../../ui/table.js";
import { asFailedRead } from "../access/change.js";
import { SECTIONS } from "./entity.js";
import { clientWarning } from "./kmip.js";
import { leftBehindHref } from "./left-behind.js";
import { roleLastUsed } from "./sessions.js";

const ENDS_SESSIONS = "ends its sessions, also those of roles";
const EFFECTS = { User: ENDS_SESSIONS, Role: ENDS_SESSIONS, Group: "takes its policies from its users" };
const UNLISTED =
  "The secrets that the user knows, and the access that they gave, remain. Someone who may read the event history " +
  "can list them with Review a removed user.";

/** @param {User} user */
export const deleteUser = (user) => confirmDeletion("User", user.UserName, user.UserId, () => clientWarning(user));

/** @param {Group} group */
export const deleteGroup = (group) => confirmDeletion("Group", group.GroupName, group.GroupId);

/** @param {Role} role */
export const deleteRole = (role) =>
  confirmDeletion("Role", role.RoleName, role.RoleId, () => properties(["Last used", roleLastUsed(role)]));

/**
 * @param {import("./entity.js").Kind} kind
 * @param {string} name
 * @param {string} Id Keeps a new principal of the same name from being deleted instead.
 * @param {() => Child | Promise<Child>} [summary]
 */
function confirmDeletion(kind, name, Id, summary) {
  const label = `Delete ${kind.toLowerCase()}`;
  const input = { Principal: `${kind.toLowerCase()}/${name}`, Id };
  const doubt = h("div", { role: "status", hidden: true });
  const shares = sharesChoice();

  async function submit() {
    const request = { ...input, Shares: shares.value() };
    // A refusal of the choice changes nothing.
    if (request.Shares) await call("strongroom:RemovePrincipal", { ...request, DryRun: true }).catch(asFailedRead);
    // The message of a refusal says what was done. Other failures cannot.
    const { Created, Notes } = await call("strongroom:RemovePrincipal", request).catch((error) => {
      dialog.addEventListener("close", reload);
      const remedy = `${name} may have lost some access, while role sessions still work. Delete it again to finish.`;
      fill(doubt, notice("warning", "The deletion may be incomplete", remedy));
      doubt.hidden = false;
      throw error;
    });
    dialog.removeEventListener("close", reload);
    dialog.close();
    const showsLists = kind === "User" && may("cloudtrail:LookupEvents");
    navigate(showsLists ? leftBehindHref(name, Id, Created) : href([SECTIONS[kind]]));
    // A note can say that some sessions stay valid.
    const result =
      kind === "Group" || Notes.length > 0 ? `Deleted ${name}.` : `Deleted ${name}, and ended its sessions.`;
    const warnings = kind === "User" && !showsLists ? [...Notes, UNLISTED] : Notes;
    flash(lines([result, ...warnings.map(withCode)]), warnings.length > 0 ? "warning" : "success");
  }

  const dialog = openDialog(label, (close) =>
    loaded(async () => {
      const [{ Holdings, Orphaned }, introduction] = await Promise.all([
        call("strongroom:RemovePrincipal", { ...input, DryRun: true }).catch(asFailedRead),
        summary?.(),
      ]);
      shares.show(Orphaned);
      return form({
        content: [
          introduction,
          note(`This deletes ${name} and ${EFFECTS[kind]}. You cannot undo a deletion.`),
          table("Attachments", [["It loses", (holding) => holding]], Holdings),
          kind !== "Group" && note("Key policies that name it do not apply to a new one with the same name."),
          shares.element,
          confirmationField("Confirm the name", name),
          doubt,
        ],
        actions: [button("Cancel", close, "plain"), submitButton(label, "danger")],
        submit,
      });
    }),
  );
}
