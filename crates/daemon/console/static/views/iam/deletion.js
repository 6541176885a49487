// Deletes a user or a role with its attachments. It removes only what the dialog lists.

import { call } from "../../api/client.js";
import { isDenied, optional } from "../../api/error.js";
import { endSessions } from "../../api/sessions.js";
import { session } from "../../api/worker.js";
import { href, navigate, reload } from "../../app/router.js";
import { button, submitButton } from "../../ui/buttons.js";
import { note, notice, properties, status } from "../../ui/content.js";
import { commandPreview, openDialog } from "../../ui/dialog.js";
import { fill, h } from "../../ui/dom.js";
import { confirmationField } from "../../ui/fields.js";
import { flash } from "../../ui/flash.js";
import { form } from "../../ui/form.js";
import { loaded } from "../../ui/loading.js";
import { InputError, unknown } from "../../ui/problem.js";
import { sharesChoice } from "../../ui/shares.js";
import { table } from "../../ui/table.js";
import { roleAttachments, userAttachments } from "./attachments.js";
import { SECTIONS } from "./entity.js";
import { clientWarning } from "./kmip.js";
import { isOwnRole, roleLastUsed } from "./sessions.js";

/** @typedef {import("./attachments.js").AttachmentList} AttachmentList */
/** @typedef {{ type: string, name: Child, state: HTMLElement, changes: Change[] }} Row */

/** Unlike `deleteUser`, this needs only the permissions of IAM. @param {User} user */
export function deleteIamUser(user) {
  if (user.Arn === session().arn) refuseOwn("user");
  else confirmDeletion("User", user.UserName, user.UserId, userAttachments, clientWarning(user));
}

/** @param {Role} role */
export function deleteRole(role) {
  if (isOwnRole(role)) {
    refuseOwn("role");
    return;
  }
  confirmDeletion("Role", role.RoleName, role.RoleId, roleAttachments, properties(["Last used", roleLastUsed(role)]));
}

/** @param {string} noun */
function refuseOwn(noun) {
  const remedy = "You would lose your permissions before the deletion is complete. Sign in as another administrator.";
  openDialog(`Delete ${noun}`, () => notice("warning", `You are signed in as this ${noun}`, remedy));
}

/**
 * @param {"User" | "Role"} kind
 * @param {string} name
 * @param {string} id
 * @param {(name: string) => AttachmentList[]} attachments
 * @param {Child | Promise<Child>} summary
 */
function confirmDeletion(kind, name, id, attachments, summary) {
  const label = `Delete ${kind.toLowerCase()}`;
  /** @type {Change} */
  const deletion = { operation: `iam:Delete${kind}`, input: { [`${kind}Name`]: name } };
  const shares = sharesChoice();
  const tryDelete = () =>
    optional(
      call(deletion.operation, deletion.input).then(() => true),
      /^DeleteConflict/,
    );

  /** @param {Row[]} rows */
  async function submit(rows) {
    await shares.settle(deletion);
    // Trying first leaves everything in place if the deletion itself is not allowed.
    if (!(await tryDelete())) {
      dialog.addEventListener("close", reload);
      for (const row of rows) await remove(row);
      if (!(await tryDelete())) {
        throw new InputError(
          `${name} was not deleted`,
          "It has an attachment that was added meanwhile, or that you may not list. Open this dialog again.",
        );
      }
    }
    // IAM leaves the sessions of the roles that it has assumed.
    const warning = await endSessions({ Type: kind.toLowerCase(), Name: name, DeletedId: id });
    dialog.removeEventListener("close", reload);
    dialog.close();
    navigate(href([SECTIONS[kind]]));
    if (warning) flash(`Deleted ${name}. ${warning}`, "warning");
    else flash(`Deleted ${name}.`);
  }

  const dialog = openDialog(label, (close) =>
    loaded(async () => {
      const rows = (await Promise.all(attachments(name).map(toRows))).flat();
      const removesPolicy = rows.some(({ type, changes }) => ["Group", "Policy"].includes(type) && changes.length > 0);
      if (removesPolicy) rows.unshift(denyAll(kind, name));
      return form({
        content: [
          await summary,
          note(`This deletes ${name} and ends its sessions. You cannot undo a deletion.`),
          rows.length > 0 && attachmentTable(rows),
          note("Key policies and grants that name it do not apply to a new one with the same name."),
          shares.element,
          confirmationField("Confirm the name", name),
          commandPreview(() => [...rows.flatMap((row) => row.changes), deletion]),
        ],
        actions: [button("Cancel", close, "plain"), submitButton(label, "danger")],
        submit: () => submit(rows),
      });
    }),
  );
}

/**
 * Removing a Deny would give sessions what other policies, key policies or grants allow. A boundary prevents that,
 * and is the only policy that IAM lets stay until the deletion.
 * @param {"User" | "Role"} kind
 * @param {string} name
 * @returns {Row}
 */
function denyAll(kind, name) {
  const PermissionsBoundary = `arn:${session().partition}:iam::aws:policy/AWSDenyAll`;
  return {
    type: "Boundary",
    name: ["AWSDenyAll", h("small", {}, "Blocks all access during the deletion")],
    state: h("span", {}, "Set"),
    changes: [
      { operation: `iam:Put${kind}PermissionsBoundary`, input: { [`${kind}Name`]: name, PermissionsBoundary } },
    ],
  };
}

/**
 * @param {AttachmentList} attachments
 * @returns {Promise<Row[]>}
 */
async function toRows([type, list]) {
  try {
    return (await list).map(({ name, effect, changes }) => ({ type, name, changes, state: h("span", {}, effect) }));
  } catch (error) {
    if (!isDenied(error)) throw error;
    return [{ type, name: unknown(error), changes: [], state: h("span", {}, "None") }];
  }
}

/** @param {Row[]} rows */
function attachmentTable(rows) {
  return table(
    "Attachments",
    [
      ["Attached", (row) => row.type, "nowrap"],
      ["Name", (row) => row.name],
      ["Action", (row) => row.state, "nowrap"],
    ],
    rows,
  );
}

/**
 * Makes the remaining changes of a row, so that another attempt continues where one failed.
 * @param {Row} row
 */
async function remove({ changes, state }) {
  while (changes.length > 0) {
    await optional(call(changes[0].operation, changes[0].input), /^NoSuchEntity/);
    changes.shift();
    fill(state, changes.length > 0 ? "Partly done" : status("success", "Done"));
  }
}
