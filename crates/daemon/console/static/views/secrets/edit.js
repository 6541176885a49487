// Creates a secret, or stores a new version. The value never appears in an address or in a command.

import { call } from "../../api/client.js";
import { keyReference } from "../../app/links.js";
import { navigate, parameter } from "../../app/router.js";
import { linkButton, submitButton } from "../../ui/buttons.js";
import { notice, page, panel } from "../../ui/content.js";
import { commandPreview } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { field, input, optionalLabel } from "../../ui/fields.js";
import { flash } from "../../ui/flash.js";
import { form, protectInput } from "../../ui/form.js";
import { valueEditor } from "./editor.js";
import { folderCrumbs, folderHref, pathOf } from "./folders.js";
import { VALUE_FILE, versionEditor } from "./new-version.js";
import { currentVersion, DEFAULT_KEY, describeSecret, readSecret, secretHref } from "./secret.js";

export function createSecretPage() {
  const folder = parameter("folder");
  const name = input({
    value: folder,
    required: true,
    pattern: "[\\w\\/+=.@\\-]{1,512}",
    "data-invalid": "Enter up to 512 letters, digits and the characters /_+=.@-",
  });
  const [description, key] = [input(), input({ placeholder: DEFAULT_KEY })];
  const value = valueEditor("Secret", "");
  /** @param {unknown} SecretString */
  const request = (SecretString) => ({
    Name: name.value,
    Description: description.value || undefined,
    KmsKeyId: keyReference(key.value.trim()) || undefined,
    SecretString,
  });
  const creation = form({
    content: [
      panel(
        { title: "Secret details" },
        field("Secret name", name, "For example, shop/database."),
        field(optionalLabel("Description"), description, "Anyone who can list secrets sees the description."),
        field(optionalLabel("Encryption key"), key, "A key's alias, ID or ARN. Readers need kms:Decrypt on it."),
      ),
      value.element,
      commandPreview(() => [{ operation: "secretsmanager:CreateSecret", input: request(VALUE_FILE) }]),
    ],
    actions: [linkButton("Cancel", folderHref(folder), "plain"), submitButton("Create secret")],
    async submit() {
      const created = await call("secretsmanager:CreateSecret", request(value.value()));
      navigate(secretHref(created));
      flash(`Created secret ${created.Name}.`);
    },
  });
  return page(
    { title: "Create secret", parents: folderCrumbs("") },
    h("div", { class: "narrow" }, protectInput(creation)),
  );
}

/** @param {string} SecretId */
export async function editSecretPage(SecretId) {
  const secret = await describeSecret(SecretId);
  return page(
    { title: "Edit secret value", parents: [...folderCrumbs(pathOf(secret.Name)), [secret.Name, secretHref(secret)]] },
    secret.DeletedDate ? notice("info", "Restore this secret before you edit it") : versionEditor(editable(secret)),
  );
}

/**
 * @param {Secret} secret
 * @returns {import("./new-version.js").Editable}
 */
function editable(secret) {
  const SecretId = secret.ARN;
  return {
    kind: "Secret",
    address: secretHref(secret),
    version: currentVersion(secret),
    summary: () =>
      secret.RotationEnabled &&
      notice("info", "This secret rotates", "Saving does not change the password in the service that checks it."),
    read: (version) => readSecret(SecretId, version),
    write: (SecretString) => ({ operation: "secretsmanager:PutSecretValue", input: { SecretId, SecretString } }),
    describe: async () => editable(await describeSecret(SecretId)),
  };
}
