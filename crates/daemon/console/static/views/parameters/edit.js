// Creates a parameter, or stores a new version.

import { call } from "../../api/client.js";
import { keyReference } from "../../app/links.js";
import { may } from "../../app/own-access.js";
import { navigate, parameter as query } from "../../app/router.js";
import { linkButton, submitButton } from "../../ui/buttons.js";
import { page, panel } from "../../ui/content.js";
import { commandPreview } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { field, input, optionalLabel, select, tiles } from "../../ui/fields.js";
import { flash } from "../../ui/flash.js";
import { form, protectInput } from "../../ui/form.js";
import { valueEditor } from "../secrets/editor.js";
import { folderCrumbs, folderHref, pathOf } from "../secrets/folders.js";
import { VALUE_FILE, versionEditor } from "../secrets/new-version.js";
import {
  DEFAULT_KEY,
  DEFAULT_KEY_WARNING,
  describeParameter,
  DESCRIPTION_HINT,
  overwrite,
  parameterHref,
  readParameter,
  versionId,
} from "./parameter.js";
import { protection, protectionProperties } from "./protection.js";

export function createParameterPage() {
  const folder = query("folder");
  const name = input({
    value: folder && `/${folder}`,
    required: true,
    pattern: "[\\w.\\-]+|(\\/[\\w.\\-]+)+",
    "data-invalid": "Enter letters, digits and the characters _.- with a slash before each level.",
  });
  const [description, key] = [input(), input({ placeholder: DEFAULT_KEY })];
  const keyField = field(optionalLabel("Encryption key"), key, `A key's alias, ID or ARN. ${DEFAULT_KEY_WARNING}`);
  const type = tiles("Parameter type", [
    ["SecureString", "SecureString", "Encrypted under a KMS key."],
    ["String", "String", "Text that is not secret."],
    ["StringList", "StringList", "Items separated by commas."],
  ]);
  type.element.addEventListener("input", () => (keyField.hidden = type.value() !== "SecureString"));
  const tier = select([
    ["Standard", "Standard: up to 4,096 bytes"],
    ["Advanced", "Advanced: up to 8,192 characters"],
  ]);
  const value = valueEditor("Parameter", "");
  /** @param {unknown} Value */
  const request = (Value) => ({
    Name: name.value,
    Description: description.value || undefined,
    Type: type.value(),
    KeyId: (!keyField.hidden && keyReference(key.value.trim())) || undefined,
    Tier: tier.value,
    Value,
  });
  const creation = form({
    content: [
      panel(
        { title: "Parameter details" },
        field("Parameter name", name, "For example, /shop/prod/db-password."),
        field(optionalLabel("Description"), description, DESCRIPTION_HINT),
        type.element,
        keyField,
        field("Tier", tier),
      ),
      value.element,
      commandPreview(() => [{ operation: "ssm:PutParameter", input: request(VALUE_FILE) }]),
    ],
    actions: [linkButton("Cancel", folderHref(folder), "plain"), submitButton("Create parameter")],
    async submit() {
      const created = request(value.value());
      await call("ssm:PutParameter", created);
      navigate(parameterHref(created));
      flash(`Created parameter ${created.Name}.`);
    },
  });
  return page(
    { title: "Create parameter", parents: folderCrumbs("") },
    h("div", { class: "narrow" }, protectInput(creation)),
  );
}

/** @param {string} name */
export async function editParameterPage(name) {
  const item = !may("ssm:DescribeParameters") && may("ssm:PutParameter") ? undescribed(name) : await editable(name);
  return page(
    { title: "Edit parameter value", parents: [...folderCrumbs(pathOf(name)), [name, item.address]] },
    versionEditor(item),
  );
}

/**
 * For a person who may not describe parameters. The server keeps the type, the key and the other settings. Only a read
 * of the value shows the version, so a conflict is noticed only if the person has loaded the value.
 * @param {string} Name
 */
function undescribed(Name) {
  let isLoaded = false;
  /** @type {import("../secrets/new-version.js").Editable} */
  const item = {
    kind: "Parameter",
    address: parameterHref({ Name }),
    version: "unknown",
    summary: () => undefined,
    async read() {
      const value = await readParameter(Name);
      isLoaded = true;
      return value;
    },
    write: (Value) => ({ operation: "ssm:PutParameter", input: { Name, Value, Overwrite: true } }),
    describe: async () => (isLoaded ? { ...item, version: (await readParameter(Name)).version } : item),
  };
  return item;
}

/**
 * @param {string} name
 * @param {Parameter} [opened] The parameter as it was when the page opened.
 * @returns {Promise<import("../secrets/new-version.js").Editable>}
 */
async function editable(name, opened) {
  const parameter = await describeParameter(name);
  const first = opened ?? parameter;
  const next = { ...parameter, ...protection(parameter, first) };
  return {
    kind: "Parameter",
    address: parameterHref(parameter),
    version: versionId(parameter),
    summary: () => panel({ title: "New version" }, protectionProperties(next)),
    read: () => readParameter(name),
    write: (value) => overwrite(next, value),
    describe: () => editable(name, first),
  };
}
