// Changes to a key's state and description.

import { call } from "../../api/client.js";
import { may } from "../../app/own-access.js";
import { href, navigate } from "../../app/router.js";
import { button, link, linkButton, menu, menuItem } from "../../ui/buttons.js";
import { note, properties } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { field, input, optionalLabel } from "../../ui/fields.js";
import { InputError } from "../../ui/problem.js";
import { dependents } from "./dependents.js";
import { isPendingDeletion, isPrimary } from "./key.js";

/** @typedef {import("./key.js").NamedKey} NamedKey */

/** @param {NamedKey} named */
export function keyActions(named) {
  const { key } = named;
  /** @param {string} operation */
  const can = (operation) => may(`kms:${operation}`);
  if (isPendingDeletion(key)) {
    return can("CancelKeyDeletion") && button("Cancel key deletion", () => cancelDeletion(named), "primary");
  }
  return [
    key.KeyState === "Disabled" && can("EnableKey") && button("Enable", () => enable(named), "primary"),
    key.KeyState === "PendingImport" &&
      linkButton("Import key material", href(["keys", key.KeyId, "import"]), "primary"),
    menu(
      "Key actions",
      can("UpdateKeyDescription") && menuItem("Edit description", () => editDescription(key)),
      isPrimary(key) &&
        can("ReplicateKey") &&
        can("CreateKey") &&
        link("Replicate key", href(["keys", key.KeyId, "replicate"])),
      can("PutKeyPolicy") && can("CreateKey") && link("Replace key", href(["keys", key.KeyId, "replace"])),
      key.KeyState === "Enabled" && can("DisableKey") && menuItem("Disable", () => disable(named)),
      can("ScheduleKeyDeletion") && link("Schedule key deletion", href(["keys", key.KeyId, "delete"])),
    ),
  ];
}

/** @param {NamedKey} named */
export function disable({ key, name }) {
  confirmChange({
    title: "Disable key",
    content: [
      properties(["Key", name]),
      note(
        "All cryptographic operations with this key will fail until you enable it again. Data keys that applications already hold continue to work.",
      ),
      dependents(key),
    ],
    confirm: "Disable key",
    variant: "danger",
    changes: () => [{ operation: "kms:DisableKey", input: { KeyId: key.Arn } }],
    success: `Disabled key ${name}.`,
    then: () => navigate(href(["keys", key.KeyId])),
  });
}

/** @param {NamedKey} named */
function enable({ key, name }) {
  confirmChange({
    title: "Enable key",
    content: note(`Principals allowed by the policies and grants of ${name} can use it again.`),
    confirm: "Enable key",
    changes: () => [{ operation: "kms:EnableKey", input: { KeyId: key.Arn } }],
    success: `Enabled key ${name}.`,
  });
}

/** @param {NamedKey} named */
function cancelDeletion({ key, name }) {
  confirmChange({
    title: "Cancel key deletion",
    content: note(`${name} will not be deleted. It remains disabled until you enable it.`),
    confirm: "Cancel deletion",
    changes: () => [{ operation: "kms:CancelKeyDeletion", input: { KeyId: key.Arn } }],
    success: `Canceled the deletion of key ${name}.`,
  });
}

/** @param {Key} key */
function editDescription(key) {
  const description = input({ value: key.Description });
  confirmChange({
    title: "Edit description",
    content: field(
      optionalLabel("Description"),
      description,
      "Descriptions appear in the audit log. Do not include secrets.",
    ),
    confirm: "Save",
    async check() {
      const { KeyMetadata: stored } = await call("kms:DescribeKey", { KeyId: key.Arn });
      if (stored.Description === key.Description) return;
      throw new InputError("Someone else has changed this key", "Nothing was saved. Open the key again to see it.");
    },
    changes: () => [
      { operation: "kms:UpdateKeyDescription", input: { KeyId: key.Arn, Description: description.value } },
    ],
    success: "Updated the description.",
  });
}
