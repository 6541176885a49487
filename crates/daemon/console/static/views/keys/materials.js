// The key material that a key has had, and the deletion of imported material.

import { may } from "../../app/own-access.js";
import { href } from "../../app/router.js";
import { button, linkButton, rowButton } from "../../ui/buttons.js";
import { emptyState, notice, panel, properties, stateBadge } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { checkbox } from "../../ui/fields.js";
import { dateTime, humanize } from "../../ui/format.js";
import { loaded } from "../../ui/loading.js";
import { table } from "../../ui/table.js";
import { dependents } from "./dependents.js";
import { isEditable } from "./key.js";

/**
 * @param {Key} key
 * @param {() => Promise<KeyMaterial[]>} materials
 */
export function materialsPanel(key, materials) {
  const isImported = key.Origin === "EXTERNAL";
  /** @type {import("../../ui/table.js").Column<KeyMaterial>[]} */
  const headers = [
    [
      "Key material ID",
      ({ KeyMaterialId: id, KeyMaterialDescription: text }) => [
        h("span", { class: "mono", title: id }, `${id?.slice(0, 16)}…`),
        text && h("small", {}, text),
      ],
    ],
    [
      "State",
      (material) =>
        stateBadge(
          (material.ImportState === "PENDING_IMPORT" ? material.ImportState : material.KeyMaterialState) ?? "",
        ),
    ],
    ["Rotation date", (material) => dateTime(material.RotationDate)],
    ["Rotation type", (material) => humanize(material.RotationType)],
  ];
  /** @param {KeyMaterial} material */
  const remove = ({ ImportState, KeyMaterialId: id }) =>
    ImportState === "IMPORTED" &&
    may("kms:DeleteImportedKeyMaterial") &&
    rowButton("Delete", `key material ${id}`, () => deleteMaterial(key, id));
  if (isImported) headers.push(["Expires", (material) => dateTime(material.ValidTo)], ["Actions", remove, "shrink"]);
  return panel(
    { title: "Key materials", actions: isImported && importButton(key) },
    loaded(async () =>
      table("Key materials", headers, (await materials()).toReversed(), emptyState("No key material")),
    ),
  );
}

/** @param {Key} key */
export function singleMaterialPanel(key) {
  const isMissing = key.KeyState === "PendingImport";
  const actions = [
    !isMissing && may("kms:DeleteImportedKeyMaterial") && button("Delete key material", () => deleteMaterial(key)),
    importButton(key),
  ];
  return panel(
    { title: "Imported key material", actions },
    isMissing ? emptyState("No key material") : properties(["Expires", dateTime(key.ValidTo) ?? "Never"]),
  );
}

/** @param {Key} key */
function importButton(key) {
  return (
    isEditable(key) &&
    key.KeyState !== "PendingImport" &&
    linkButton("Import key material", href(["keys", key.KeyId, "import"]))
  );
}

/**
 * @param {Key} key
 * @param {string} [KeyMaterialId]
 */
function deleteMaterial(key, KeyMaterialId) {
  confirmChange({
    title: "Delete key material",
    content: [
      notice(
        "warning",
        undefined,
        "If the key has ever used this material, it is unusable until you import the same material again. There is no waiting period.",
      ),
      dependents(key),
      checkbox("I have a copy of this key material", { required: true }).element,
    ],
    confirm: "Delete key material",
    variant: "danger",
    changes: () => [{ operation: "kms:DeleteImportedKeyMaterial", input: { KeyId: key.Arn, KeyMaterialId } }],
    success: "Deleted the key material.",
  });
}
