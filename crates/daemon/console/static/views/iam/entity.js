// What the pages of users, groups, roles and managed policies share.

import { href, navigate } from "../../app/router.js";
import { note } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { field, input } from "../../ui/fields.js";

/** @typedef {"User" | "Group" | "Role"} Kind */

export const SECTIONS = { User: "users", Group: "groups", Role: "roles", Policy: "policies" };

/**
 * @param {string} label
 * @param {number} lengthMax
 */
export function nameField(label, lengthMax, value = "") {
  const control = input({
    value,
    required: true,
    pattern: `[\\w+=,.@\\-]{1,${lengthMax}}`,
    "data-invalid": `Enter up to ${lengthMax} letters, digits and the characters +=,.@_-`,
  });
  return { element: field(label, control), value: () => control.value };
}

export function createGroup() {
  const name = nameField("Group name", 128);
  confirmChange({
    title: "Create group",
    content: [name.element, note("A new group has no permissions. You add them on its page.")],
    confirm: "Create group",
    changes: () => [{ operation: "iam:CreateGroup", input: { GroupName: name.value() } }],
    success: "Created the group.",
    then: () => navigate(href([SECTIONS.Group, name.value()])),
  });
}

/**
 * Returns the breadcrumbs of a page below an entity's page.
 * @param {Kind} kind
 * @param {string} name
 * @returns {[string, string][]}
 */
export function entityParents(kind, name) {
  return [
    [`${kind}s`, href([SECTIONS[kind]])],
    [name, href([SECTIONS[kind], name])],
  ];
}

/**
 * Confirms a change that takes something away.
 * @param {string} action The title, and the label of the button.
 * @param {string} consequence
 * @param {Change} change
 * @param {string} success
 * @param {() => void} [then]
 */
export function confirmRemoval(action, consequence, change, success, then) {
  const content = note(consequence);
  confirmChange({ title: action, content, confirm: action, variant: "danger", changes: () => [change], success, then });
}
