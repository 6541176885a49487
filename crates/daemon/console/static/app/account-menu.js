// The signed-in identity, Switch role and Sign out.

import { request, session } from "../api/worker.js";
import { button, menu, menuItem, submitButton } from "../ui/buttons.js";
import { disclosure, mono, note, properties } from "../ui/content.js";
import { openDialog } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import { field, input } from "../ui/fields.js";
import { form } from "../ui/form.js";
import { icon } from "../ui/icons.js";
import { mfaFields } from "./credential-fields.js";
import { principalArn } from "./principals.js";
import { route } from "./router.js";
import { confirmLeavingEverywhere } from "./unsaved.js";

export function accountMenu() {
  const { name, account, arn, sourceName } = session();
  return menu(
    [icon("user"), h("span", { class: "visually-hidden" }, "Account: "), h("span", { class: "identity" }, name)],
    properties(["Account ID", mono(account)], ["Signed in as", mono(arn)]),
    h("hr"),
    menuItem("Switch role", () => switchRole()),
    sourceName &&
      menuItem(`Switch back to ${sourceName}`, () => confirmLeavingEverywhere(() => request({ type: "leaveRole" }))),
    menuItem("Sign out", () => confirmLeavingEverywhere(() => request({ type: "signOut" }))),
  );
}

/** Opens the Switch role dialog. */
export function switchRole(roleArn = "") {
  /** @type {HTMLDialogElement} */
  const dialog = openDialog("Switch role", (close) =>
    h(
      "div",
      { class: "stack" },
      note("All open tabs use the role until you switch back, and lose their unsaved input."),
      switchRoleForm(roleArn, button("Cancel", close, "plain"), () => dialog.close()),
    ),
  );
}

/**
 * @param {string} roleArn
 * @param {Child} alternative The button beside the submit button.
 * @param {() => void} [onSwitched]
 */
export function switchRoleForm(roleArn, alternative, onSwitched) {
  const role = input({ value: roleArn, required: true });
  const mfa = mfaFields();
  return form({
    content: [
      field("Role", role, "Its name, or the ARN of a role in another account."),
      mfa.code,
      disclosure("More options", mfa.device),
    ],
    actions: [alternative, submitButton("Switch role")],
    async submit() {
      const arn = await principalArn(role.value.trim(), ["role"]);
      await request({ type: "switchRole", roleArn: arn, region: route().region, ...mfa.value() });
      onSwitched?.();
    },
  });
}
