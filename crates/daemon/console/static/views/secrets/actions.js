// Changes to a secret's description, and its deletion and restoration.

import { may } from "../../app/own-access.js";
import { href } from "../../app/router.js";
import { button, link, linkButton, menu, menuItem } from "../../ui/buttons.js";
import { muted, note, properties } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { confirmationField, field, input, integerInput, optionalLabel } from "../../ui/fields.js";
import { utcDate } from "../../ui/format.js";
import { changeKey } from "./change-key.js";
import { checkUnchanged, secretHref } from "./secret.js";

const RECOVERY_DAYS = { min: 7, max: 30 };

/** @param {Secret} secret */
export function secretActions(secret) {
  /** @param {string} operation */
  const can = (operation) => may(`secretsmanager:${operation}`);
  if (secret.DeletedDate) return can("RestoreSecret") && button("Restore secret", () => restore(secret), "primary");
  return [
    linkButton("Edit value", secretHref(secret, "edit")),
    menu(
      "Secret actions",
      can("UpdateSecret") && menuItem("Edit description", () => editDescription(secret)),
      can("UpdateSecret") && menuItem("Change encryption key", () => changeKey(secret)),
      may("cloudtrail:LookupEvents") && link("View events", href(["audit"], { resource: secret.ARN })),
      can("DeleteSecret") && menuItem("Delete secret", () => scheduleDeletion(secret)),
    ),
  ];
}

/** @param {Secret} secret */
function editDescription(secret) {
  const { ARN, Description } = secret;
  const description = input({ value: Description });
  confirmChange({
    title: "Edit description",
    content: field(optionalLabel("Description"), description, "Anyone who can list secrets sees the description."),
    confirm: "Save",
    check: () => checkUnchanged(secret, (each) => each.Description),
    changes: () => [
      { operation: "secretsmanager:UpdateSecret", input: { SecretId: ARN, Description: description.value } },
    ],
    success: "Updated the description.",
  });
}

/** @param {Secret} secret */
function scheduleDeletion({ ARN, Name, LastAccessedDate, RotationEnabled }) {
  const days = integerInput(RECOVERY_DAYS.max, RECOVERY_DAYS.min, RECOVERY_DAYS.max);
  confirmChange({
    title: "Delete secret",
    content: [
      properties(["Secret", Name], ["Last retrieved (UTC)", utcDate(LastAccessedDate) ?? muted("Never")]),
      note(
        "Applications can no longer read the secret, starting now.",
        RotationEnabled && " Its rotation is turned off.",
      ),
      field("Recovery window (in days)", days, "From 7 to 30 days. During this time, you can restore the secret."),
      confirmationField("Confirm the secret name", Name),
    ],
    confirm: "Delete secret",
    variant: "danger",
    changes: () => [
      { operation: "secretsmanager:DeleteSecret", input: { SecretId: ARN, RecoveryWindowInDays: days.valueAsNumber } },
    ],
    success: `Scheduled the deletion of secret ${Name}.`,
  });
}

/** @param {Secret} secret */
function restore({ ARN, Name, RotationLambdaARN }) {
  confirmChange({
    title: "Restore secret",
    content: note(
      `Applications can read ${Name} again.`,
      RotationLambdaARN && " Rotation stays off until you turn it on.",
    ),
    confirm: "Restore secret",
    changes: () => [{ operation: "secretsmanager:RestoreSecret", input: { SecretId: ARN } }],
    success: `Restored secret ${Name}.`,
  });
}
