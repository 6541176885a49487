// Changes to a parameter's description and key, and its deletion.

import { call } from "../../api/client.js";
import { may } from "../../app/own-access.js";
import { href, navigate } from "../../app/router.js";
import { link, linkButton, menu, menuItem } from "../../ui/buttons.js";
import { note, notice, properties } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { confirmationField, field, input, optionalLabel } from "../../ui/fields.js";
import { encryptionKeyPicker } from "../keys/picker.js";
import { pathOf } from "../secrets/folders.js";
import { VALUE_FILE } from "../secrets/new-version.js";
import {
  checkUnchanged,
  DEFAULT_KEY,
  DESCRIPTION_HINT,
  overwrite,
  parameterHref,
  parameterKey,
  readParameter,
} from "./parameter.js";
import { protectionProperties } from "./protection.js";

/** Returns whether the person may read the value of this page's parameter, and store it again. */
export const mayRewrite = () => may("ssm:GetParameter") && may("ssm:PutParameter");

/** @param {Parameter} parameter */
export function parameterActions(parameter) {
  return [
    linkButton("Edit value", parameterHref(parameter, "edit")),
    menu(
      "Parameter actions",
      mayRewrite() && menuItem("Edit description", () => editDescription(parameter)),
      mayRewrite() && parameter.KeyId && menuItem("Change encryption key", () => changeKey(parameter)),
      may("cloudtrail:LookupEvents") && link("View events", href(["audit"], { resource: parameter.ARN })),
      may("ssm:DeleteParameter") && menuItem("Delete parameter", () => remove(parameter)),
    ),
  ];
}

/**
 * Stores the value of a version again, which is the only way to change a setting or to roll back.
 * @param {Parameter} parameter
 * @param {() => Partial<ParameterVersion>} changed The settings that differ. `Version` selects the value.
 * @param {{ title: string, content: Child, confirm: string, success: string }} dialog
 */
export function confirmRewrite(parameter, changed, dialog) {
  confirmChange({
    ...dialog,
    content: [dialog.content, note("The console reads the value without showing it, and stores it as a new version.")],
    check: () => checkUnchanged(parameter),
    changes: () => [overwrite({ ...parameter, ...changed() }, VALUE_FILE)],
    async send(region) {
      const settings = { ...parameter, ...changed() };
      const change = overwrite(settings, (await readParameter(settings.Name, settings.Version, region)).text);
      await call(change.operation, change.input, region);
    },
  });
}

/** @param {Parameter} parameter */
function editDescription(parameter) {
  const description = input({ value: parameter.Description });
  confirmRewrite(parameter, () => ({ Description: description.value }), {
    title: "Edit description",
    content: [field(optionalLabel("Description"), description, DESCRIPTION_HINT), protectionProperties(parameter)],
    confirm: "Save",
    success: "Updated the description.",
  });
}

/** @param {Parameter} parameter */
function changeKey(parameter) {
  const key = encryptionKeyPicker(DEFAULT_KEY);
  confirmRewrite(parameter, () => ({ KeyId: key.value() }), {
    title: "Change encryption key",
    content: [
      properties(["Current key", parameterKey(parameter)]),
      key.element,
      notice(
        "warning",
        "Readers need kms:Decrypt on the new key at once",
        "Earlier versions keep their keys and labels, so their readers can still get this value.",
      ),
    ],
    confirm: "Change key",
    success: "Saved a new version under the new key. Earlier versions still need their keys.",
  });
}

/** @param {Parameter} parameter */
function remove(parameter) {
  const { Name } = parameter;
  confirmChange({
    title: "Delete parameter",
    content: [
      notice("danger", "All versions are deleted at once", "Unlike a secret, a parameter has no recovery window."),
      confirmationField("Confirm the parameter name", Name),
    ],
    confirm: "Delete parameter",
    variant: "danger",
    check: () => checkUnchanged(parameter),
    changes: () => [{ operation: "ssm:DeleteParameter", input: { Name } }],
    success: `Deleted parameter ${Name}.`,
    then: () => navigate(href(["secrets"], { folder: pathOf(Name).replace(/[^/]*$/, "") })),
  });
}
