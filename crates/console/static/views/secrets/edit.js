// Creates a secret, or stores a new version. The value never appears in an address or in a command.

import { FileArgument } from "../../api/cli.js";
import { call } from "../../api/client.js";
import { href, navigate } from "../../app/router.js";
import { button, linkButton, submitButton } from "../../ui/buttons.js";
import { note, notice, page, panel } from "../../ui/content.js";
import { commandPreview } from "../../ui/dialog.js";
import { diff } from "../../ui/diff.js";
import { fill, h } from "../../ui/dom.js";
import { field, input, optionalLabel } from "../../ui/fields.js";
import { flash } from "../../ui/flash.js";
import { form, protectInput } from "../../ui/form.js";
import { indentJson } from "../../ui/format.js";
import { InputError, problem } from "../../ui/problem.js";
import { valueEditor } from "./editor.js";
import { currentVersion, describeSecret, secretHref } from "./secret.js";

const VALUE_FILE = new FileArgument("value.txt", "file");

export function createSecretPage() {
  const name = input({
    required: true,
    pattern: "[\\w\\/+=.@\\-]{1,512}",
    "data-invalid": "Enter up to 512 letters, digits and the characters /_+=.@-",
  });
  const [description, key] = [input(), input({ placeholder: "alias/aws/secretsmanager" })];
  const value = valueEditor("");
  /** @param {unknown} SecretString */
  const request = (SecretString) => ({
    Name: name.value,
    Description: description.value || undefined,
    KmsKeyId: key.value.trim() || undefined,
    SecretString,
  });
  const creation = form({
    content: [
      panel(
        { title: "Secret details" },
        field("Secret name", name, "For example, shop/database."),
        field(optionalLabel("Description"), description, "Anyone who can list secrets sees the description."),
        field(optionalLabel("Encryption key"), key, "A key ID, ARN or alias/NAME. Readers need kms:Decrypt on it."),
      ),
      value.element,
      commandPreview(() => [{ operation: "secretsmanager:CreateSecret", input: request(VALUE_FILE) }]),
    ],
    actions: [linkButton("Cancel", href(["secrets"]), "plain"), submitButton("Create secret")],
    async submit() {
      const created = await call("secretsmanager:CreateSecret", request(value.value()));
      navigate(secretHref(created));
      flash(`Created secret ${created.Name}.`);
    },
  });
  return page(
    { title: "Create secret", parents: [["Secrets", href(["secrets"])]] },
    h("div", { class: "narrow" }, protectInput(creation)),
  );
}

/** Opening this address does not read the value. @param {string} SecretId */
export async function editSecretPage(SecretId) {
  const secret = await describeSecret(SecretId);
  /** @type {[string, string][]} */
  const parents = [
    ["Secrets", href(["secrets"])],
    [secret.Name, secretHref(secret)],
  ];
  const header = { title: "Edit secret value", parents };
  if (secret.DeletedDate) return page(header, notice("info", "Restore this secret before you edit it"));
  const content = h("div", { class: "narrow" });
  const feedback = h("div");
  /** @param {SecretValue} [opened] */
  function edit(opened) {
    fill(content, protectInput(editForm(secret, opened)));
    content.querySelector("textarea")?.focus();
  }
  async function load() {
    content.ariaBusy = "true";
    await call("secretsmanager:GetSecretValue", { SecretId: secret.ARN }).then(
      (opened) => feedback.isConnected && edit(opened),
      (error) => fill(feedback, problem(error)),
    );
    content.ariaBusy = null;
  }
  const choice = panel(
    { title: "Secret value", description: "Saving creates a new version. You can return to the current one later." },
    note("Loading the current value shows it on the screen, and the audit log records it."),
    h(
      "div",
      { class: "actions" },
      button("Load current value", load, "primary"),
      button("Replace without reading", () => edit()),
    ),
    feedback,
  );
  fill(content, currentVersion(secret) ? choice : protectInput(editForm(secret)));
  return page(header, content);
}

/**
 * @param {Secret} secret
 * @param {SecretValue} [opened] Absent if the user replaces the value without reading it.
 */
function editForm(secret, opened) {
  const SecretId = secret.ARN;
  const value = valueEditor(opened?.SecretString ?? "");
  const comparison = h("div", { class: "stack", tabindex: -1, hidden: true });
  /** The version that the user knows they are replacing. @type {Partial<SecretValue>} */
  let known = opened ?? { VersionId: currentVersion(secret) };

  /** @param {string | undefined} VersionId */
  async function acknowledge(VersionId) {
    const theirs = opened ? await call("secretsmanager:GetSecretValue", { SecretId, VersionId }) : { VersionId };
    const text = "SecretString" in theirs ? theirs.SecretString : undefined;
    fill(
      comparison,
      notice("warning", "Saving now replaces their version", "It stays available as AWSPREVIOUS."),
      opened && diff(indentJson(text ?? "(binary value)"), indentJson(value.value())),
    );
    known = theirs;
  }

  /** @param {string | undefined} current */
  function conflict(current) {
    const action = button(opened ? "Compare with their version" : "Replace it anyway", async () => {
      await acknowledge(current).catch((error) => fill(comparison, problem(error)));
      comparison.hidden = false;
      comparison.focus();
      if (known.VersionId === current) action.closest(".notice")?.remove();
    });
    comparison.hidden = true;
    const message = "A person or a rotation stored another version while you were editing. Nothing was saved.";
    return new InputError("Someone else has changed this secret", message, action);
  }

  return form({
    content: [
      opened?.SecretBinary && notice("warning", "The current value is binary", "Saving replaces it with text."),
      secret.RotationEnabled &&
        notice("info", "This secret rotates", "Saving does not change the password in the service that checks it."),
      value.element,
      commandPreview(() => [
        { operation: "secretsmanager:PutSecretValue", input: { SecretId, SecretString: VALUE_FILE } },
      ]),
      comparison,
    ],
    actions: [linkButton("Cancel", secretHref(secret), "plain"), submitButton("Save")],
    async submit() {
      const SecretString = value.value();
      const current = currentVersion(await describeSecret(SecretId));
      if (current !== known.VersionId) throw conflict(current);
      if (SecretString === known.SecretString) {
        throw new InputError("There are no changes", "The secret already has this value.");
      }
      await call("secretsmanager:PutSecretValue", { SecretId, SecretString });
      navigate(secretHref(secret));
      flash("Saved a new version.");
    },
  });
}
