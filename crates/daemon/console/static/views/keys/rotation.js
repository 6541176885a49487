// Automatic and on-demand rotation.

import { call } from "../../api/client.js";
import { collect, pages } from "../../api/pages.js";
import { may } from "../../app/own-access.js";
import { href } from "../../app/router.js";
import { button, linkButton } from "../../ui/buttons.js";
import { columns, note, notice, panel, properties, stateBadge } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { checkbox, field, integerInput } from "../../ui/fields.js";
import { count, dateTime } from "../../ui/format.js";
import { lazy, loaded, shared } from "../../ui/loading.js";
import { isSymmetric, rotatesAutomatically } from "./key.js";
import { materialsPanel, singleMaterialPanel } from "./materials.js";

const ON_DEMAND_ROTATIONS_MAX = 25;
const PERIOD_DAYS = { min: 90, max: 2560, default: 365 };
const OLD_DATA = "Existing data stays readable and is not re-encrypted. The key ID and policy do not change.";

/** @param {Key} key */
export function rotationTab(key) {
  const obstacle = rotationObstacle(key);
  if (obstacle) {
    return [
      notice(
        "info",
        "This key cannot be rotated",
        obstacle,
        key.KeyManager === "CUSTOMER" &&
          may("kms:ListAliases") &&
          may("kms:UpdateAlias") &&
          h("div", { class: "actions" }, linkButton("Move an alias", href(["keys", key.KeyId], { tab: "aliases" }))),
      ),
      key.Origin === "EXTERNAL" && singleMaterialPanel(key),
    ];
  }
  const input = { KeyId: key.Arn, IncludeKeyMaterial: "ALL_KEY_MATERIAL" };
  const materials = shared(() => collect(pages("kms:ListKeyRotations", input, (page) => page.Rotations)));
  return [columns(automaticPanel(key), onDemandPanel(key, materials)), materialsPanel(key, materials)];
}

/** @param {Key} key */
function rotationObstacle(key) {
  const remedy = "To replace it, create a new key and point the alias to that key.";
  if (!isSymmetric(key)) return `Only symmetric encryption keys support rotation. ${remedy}`;
  return key.CustomKeyStoreId ? `Keys in a custom key store do not support rotation. ${remedy}` : undefined;
}

/** Returns why the rotation settings cannot be changed now, if they cannot. @param {Key} key */
function readOnlyReason(key) {
  if (key.KeyManager === "AWS") return "The service rotates this key every year.";
  if (key.MultiRegionConfiguration?.MultiRegionKeyType === "REPLICA") return "A replica rotates with its primary key.";
  return key.KeyState === "Enabled" ? undefined : "Only an enabled key can be rotated.";
}

/** @param {Key} key */
function automaticPanel(key) {
  const title = "Automatic key rotation";
  if (!rotatesAutomatically(key)) {
    return panel({ title }, note("Keys with imported key material rotate only on demand."));
  }
  const actions = h("div");
  const content = loaded(async () => {
    const status = await call("kms:GetKeyRotationStatus", { KeyId: key.Arn });
    const canEdit = !readOnlyReason(key) && may("kms:EnableKeyRotation", "kms:DisableKeyRotation");
    if (canEdit) actions.replaceChildren(button("Edit rotation", () => editRotation(key, status)));
    return properties(
      ["Status", stateBadge(status.KeyRotationEnabled ? "Enabled" : "Disabled")],
      status.RotationPeriodInDays && ["Rotation period", count(status.RotationPeriodInDays, "day")],
      status.NextRotationDate && ["Next rotation date", dateTime(status.NextRotationDate)],
    );
  });
  return panel(
    { title, description: readOnlyReason(key) ?? "Replaces the key material on a schedule.", actions },
    content,
  );
}

/**
 * @param {Key} key
 * @param {RotationStatus} status
 */
function editRotation(key, status) {
  const enabled = checkbox("Rotate this key automatically", { checked: status.KeyRotationEnabled });
  const days = integerInput(status.RotationPeriodInDays ?? PERIOD_DAYS.default, PERIOD_DAYS.min, PERIOD_DAYS.max);
  const period = field("Rotation period (in days)", days, `From ${PERIOD_DAYS.min} to ${PERIOD_DAYS.max} days.`);
  period.hidden = !status.KeyRotationEnabled;
  enabled.control.addEventListener("input", () => (period.hidden = !enabled.control.checked));
  confirmChange({
    title: "Edit automatic key rotation",
    content: [note(OLD_DATA), enabled.element, period],
    confirm: "Save",
    changes: () => [
      enabled.control.checked
        ? { operation: "kms:EnableKeyRotation", input: { KeyId: key.Arn, RotationPeriodInDays: days.valueAsNumber } }
        : { operation: "kms:DisableKeyRotation", input: { KeyId: key.Arn } },
    ],
    success: "Saved the rotation settings.",
  });
}

/**
 * @param {Key} key
 * @param {() => Promise<KeyMaterial[]>} materials
 */
function onDemandPanel(key, materials) {
  const remaining = materials().then(
    (list) =>
      `${ON_DEMAND_ROTATIONS_MAX - list.filter((material) => material.RotationType === "ON_DEMAND").length} of ${ON_DEMAND_ROTATIONS_MAX}`,
  );
  const summary = () => properties(["Remaining rotations", lazy(remaining)]);
  const rotate = () =>
    confirmChange({
      title: "Rotate key material now",
      content: [note(`${OLD_DATA} A rotation cannot be undone.`), summary()],
      confirm: "Rotate key material",
      changes: () => [{ operation: "kms:RotateKeyOnDemand", input: { KeyId: key.Arn } }],
      success: "Rotated the key material.",
    });
  const purpose =
    key.Origin === "EXTERNAL"
      ? "Import new key material first, then rotate to it."
      : "Replaces the key material immediately.";
  return panel(
    {
      title: "On-demand key rotation",
      description: readOnlyReason(key) ?? purpose,
      actions: !readOnlyReason(key) && may("kms:RotateKeyOnDemand") && button("Rotate now", rotate),
    },
    summary(),
  );
}
