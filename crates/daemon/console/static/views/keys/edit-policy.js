// Edits a key policy as a form or as JSON, and shows the difference from the stored policy before it is saved.

import { href } from "../../app/router.js";
import { button, linkButton, submitButton } from "../../ui/buttons.js";
import { notice, page, panel } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { editor, field, showError, validate } from "../../ui/fields.js";
import { form, protectInput } from "../../ui/form.js";
import { indentJson } from "../../ui/format.js";
import { InputError } from "../../ui/problem.js";
import { reviewPolicy } from "../policy-review.js";
import { deletedPrincipals, deletedPrincipalsNotice, withoutDeletedPrincipals } from "./deleted-principals.js";
import { keyParents, loadKey, readPolicy } from "./key.js";
import { buildPolicy, parsePolicy } from "./policy.js";
import { permissionFields } from "./principals.js";

/** @param {string} reference */
export async function editPolicyPage(reference) {
  const named = await loadKey(reference);
  const { key } = named;
  const header = { title: "Edit key policy", parents: keyParents(named) };
  if (key.KeyManager === "AWS") {
    return page(header, notice("info", "The policy of an AWS managed key cannot be changed"));
  }
  const opened = await readPolicy(key.Arn);
  const policy = policyEditor(key, indentJson(opened));
  const editing = form({
    content: policy.element,
    actions: [linkButton("Cancel", href(["keys", key.KeyId]), "plain"), submitButton("Review changes")],
    submit: () => review(key, opened, policy.value()),
  });
  return page({ ...header, actions: policy.toggle }, h("div", { class: "narrow" }, protectInput(editing)));
}

/**
 * @param {Key} key
 * @param {string} initial
 */
export function policyEditor(key, initial) {
  const element = h("div", { class: "stack" });
  const toggle = h("button", { type: "button", class: "button" });
  const deleted = h("div", { hidden: true });
  const whole = h("div", { class: "stack", oninput: markDeleted, onclick: markDeleted }, deleted, element);
  let value = () => initial;
  let marked = "";

  function markDeleted() {
    const ids = deletedPrincipals(value());
    if (ids.join() === marked) return;
    marked = ids.join();
    const action = h("div", { class: "actions" }, button("Remove deleted principals", removeDeleted));
    fill(deleted, deletedPrincipalsNotice(ids, action));
    deleted.hidden = ids.length === 0;
  }

  function removeDeleted() {
    const text = withoutDeletedPrincipals(value());
    if (element.querySelector("textarea") || !showForm(text)) showJson(text);
    element.dispatchEvent(new Event("input", { bubbles: true }));
    /** @type {HTMLElement | null} */ (element.querySelector("textarea, input"))?.focus();
  }

  /** @throws {InputError} */
  function checkedValue() {
    const ids = deletedPrincipals(value());
    if (ids.length === 0) return value();
    throw new InputError("The policy names deleted users or roles", `Remove ${ids.join(", ")} before you save it.`);
  }

  /** @param {string} text */
  function showJson(text) {
    const control = editor(text, 28);
    fill(element, panel({ title: "Policy view" }, field("Key policy", control)));
    fill(toggle, "Switch to default view");
    value = () => control.value;
    toggle.onclick = () =>
      showForm(control.value) ||
      showError(control, "The default view cannot express this policy. Continue to edit it as JSON.");
  }

  /** Returns false if the form cannot express the policy. @param {string} text */
  function showForm(text) {
    const permissions = parsePolicy(key, text);
    if (!permissions) return false;
    const fields = permissionFields(permissions);
    fill(
      element,
      panel({ title: "Key administrators" }, fields.administrators),
      panel({ title: "Key users" }, fields.users),
    );
    fill(toggle, "Switch to policy view");
    value = () => buildPolicy(key, fields.value(), permissions.id);
    toggle.onclick = () => validate(element) && showJson(value());
    return true;
  }

  if (!showForm(initial)) showJson(initial);
  markDeleted();
  return { element: whole, toggle, value: checkedValue };
}

/**
 * @param {Key} key
 * @param {string} opened The policy when the editor was opened.
 * @param {string} Policy
 */
function review({ Arn: KeyId, KeyId: id }, opened, Policy) {
  return reviewPolicy({
    subject: "key policy",
    opened,
    edited: Policy,
    read: () => readPolicy(KeyId),
    change: { operation: "kms:PutKeyPolicy", input: { KeyId, PolicyName: "default", Policy } },
    back: href(["keys", id]),
  });
}
