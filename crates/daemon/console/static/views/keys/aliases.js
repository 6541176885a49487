// The aliases of a key.

import { arnOf, ifAllowed } from "../../app/offers.js";
import { href, reload } from "../../app/router.js";
import { button, rowButton } from "../../ui/buttons.js";
import { copyable, emptyState, note, panel } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { field, input } from "../../ui/fields.js";
import { date } from "../../ui/format.js";
import { rowActions, table } from "../../ui/table.js";
import { isEditable, listAliases, shortAlias } from "./key.js";
import { checkHasAlias, moveAlias } from "./move-alias.js";

/** A field for the name of a new alias. The prefix "alias/" is optional. */
export function aliasField(initial = "") {
  const invalid = "Enter up to 250 letters, digits, hyphens, underscores and slashes. The prefix aws/ is reserved.";
  const control = input({
    value: initial,
    required: true,
    pattern: "(?!(alias/)?aws/)(alias/)?[\\w\\/\\-]{1,250}",
    "data-invalid": invalid,
  });
  return {
    control,
    element: field("Alias", control, "A name for the key, unique in this account and Region."),
    value: () => `alias/${shortAlias(control.value)}`,
  };
}

/** @param {Key} key */
export async function aliasesTab(key) {
  /** @type {import("../../ui/table.js").Column<Alias>[]} */
  const columns = [
    ["Alias name", (alias) => shortAlias(alias.AliasName)],
    ["Alias ARN", (alias) => copyable(`ARN of ${alias.AliasName}`, alias.AliasArn)],
    ["Created", (alias) => date(alias.CreationDate)],
  ];
  if (key.KeyManager === "CUSTOMER") {
    columns.push([
      "Actions",
      (alias) =>
        rowActions(
          ifAllowed(
            rowButton("Move", alias.AliasName, () => moveAlias(key, alias)),
            "kms:UpdateAlias",
            key.Arn,
            alias.AliasArn,
          ),
          ifAllowed(
            rowButton("Delete", alias.AliasName, () => deleteAlias(key, alias)),
            "kms:DeleteAlias",
            key.Arn,
            alias.AliasArn,
          ),
        ),
      "shrink",
    ]);
  }
  const create = button("Create alias", () => createAlias(key));
  const actions = isEditable(key) && ifAllowed(create, "kms:CreateAlias", key.Arn, arnOf("keys", "alias/*"));
  return panel(
    { title: "Aliases", actions },
    table(
      "Aliases",
      columns,
      await listAliases(key.Arn),
      emptyState("No aliases", "An alias lets applications refer to this key by a name."),
    ),
  );
}

/** @param {Key} key */
function createAlias(key) {
  const alias = aliasField();
  confirmChange({
    title: "Create alias",
    content: alias.element,
    confirm: "Create alias",
    changes: () => [{ operation: "kms:CreateAlias", input: { AliasName: alias.value(), TargetKeyId: key.KeyId } }],
    success: "Created the alias.",
  });
}

/**
 * @param {Key} key
 * @param {Alias} alias
 */
function deleteAlias(key, { AliasName }) {
  confirmChange({
    title: "Delete alias",
    content: note(
      `Calls that use ${AliasName} will fail, and policies that test it can change who has access. The key is not deleted.`,
    ),
    confirm: "Delete alias",
    variant: "danger",
    check: () => checkHasAlias(key, AliasName),
    changes: () => [{ operation: "kms:DeleteAlias", input: { AliasName } }],
    success: `Deleted ${AliasName}.`,
    then() {
      // The address can name the key by this alias.
      history.replaceState(null, "", href(["keys", key.KeyId], { tab: "aliases" }));
      reload();
    },
  });
}
