// Creates a user, and hands over its access key in a settings file. The secret exists only in the dialog that shows it.

import { quote } from "../../api/cli.js";
import { call } from "../../api/client.js";
import { readConfig, readSettingsTemplate } from "../../api/configuration.js";
import { isOutcomeUnknown } from "../../api/error.js";
import { may } from "../../app/own-access.js";
import { href, navigate, reload, route } from "../../app/router.js";
import { button, download, submitButton } from "../../ui/buttons.js";
import { copyable, note, notice, properties } from "../../ui/content.js";
import { confirmChange, openDialog } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { checkbox, field, input } from "../../ui/fields.js";
import { form } from "../../ui/form.js";
import { nameField } from "./entity.js";

/** @typedef {Responses["iam:CreateAccessKey"]["AccessKey"]} NewKey */

export function addUser() {
  const name = nameField("User name", 64);
  const withKey = checkbox("Create an access key, and a settings file for the person", {
    checked: may("iam:CreateAccessKey"),
  });
  /** @type {NewKey | undefined} */
  let key;
  function changes() {
    /** @type {Operation[]} */
    const operations = withKey.control.checked ? ["iam:CreateUser", "iam:CreateAccessKey"] : ["iam:CreateUser"];
    return operations.map((operation) => ({ operation, input: { UserName: name.value() } }));
  }
  let UserName = "";
  async function send() {
    const needsKey = withKey.control.checked;
    UserName = name.value();
    await call("iam:CreateUser", { UserName });
    try {
      if (needsKey) key = (await call("iam:CreateAccessKey", { UserName })).AccessKey;
      return undefined;
    } catch (error) {
      const outcome = isOutcomeUnknown(error)
        ? "It may have an access key whose secret is lost; delete any under Security credentials."
        : "It has no access key; create one under Security credentials.";
      return `Created the user. ${outcome} ${error instanceof Error ? error.message : ""}`;
    }
  }
  confirmChange({
    title: "Create user",
    content: [
      name.element,
      may("iam:CreateAccessKey") && withKey.element,
      note("A new user has no permissions. You give them on its page."),
    ],
    confirm: "Create user",
    changes,
    send,
    success: "Created the user.",
    then() {
      const open = () => navigate(href(["users", UserName]));
      if (key) showKey(UserName, key, open);
      else open();
    },
  });
}

/**
 * @param {string} user
 * @param {NewKey} key
 * @param {() => void} [then]
 */
export function showKey(user, key, then = reload) {
  const file = `${user}.env`;
  const endpoint = input({
    placeholder: "https://kms.example.com:4599",
    required: true,
    pattern: "https?://[!-~]+",
    "data-invalid": "Enter a URL that begins with https:// or http://.",
  });
  // Without the port, the person enters the whole URL.
  readConfig().then(
    ({ apiPort }) => (endpoint.value ||= `${location.protocol}//${location.hostname}:${apiPort}`),
    () => undefined,
  );
  const warning = notice(
    "warning",
    "Save the secret access key now",
    "You cannot see it again after you close this dialog.",
  );
  warning.dataset.leaveWarning = `You have not downloaded ${file}, and cannot see the secret access key again.`;
  async function submit() {
    download(file, await settingsFile(endpoint.value.replace(/\/+$/, ""), key));
    delete warning.dataset.leaveWarning;
    endpoint.form?.removeAttribute("data-edited");
  }
  const dialog = openDialog("Your new access key", (close) =>
    form({
      content: [
        warning,
        properties(["Access key ID", copyable("access key ID", key.AccessKeyId)]),
        properties(["Secret access key", copyable("secret access key", key.SecretAccessKey)]),
        field("Server URL", endpoint, "As the person's programs reach it."),
        note(
          `${file} has this key, the URL, the Region, and the server's CA if it has its own. The person loads it with `,
          h("code", {}, `. ./${file}`),
          ". Pass it on privately, and delete your copy.",
        ),
      ],
      actions: [button("Done", close), submitButton(`Download ${file}`)],
      submit,
    }),
  );
  dialog.addEventListener("close", then);
}

/**
 * The server writes the template with the code of `strongroom user add`.
 * @param {string} endpoint
 * @param {NewKey} key
 */
async function settingsFile(endpoint, { AccessKeyId, SecretAccessKey }) {
  /** @type {Record<string, string>} */
  const values = {
    ENDPOINT: endpoint,
    REGION: route().region,
    ACCESS_KEY_ID: AccessKeyId,
    SECRET_ACCESS_KEY: SecretAccessKey,
  };
  return (await readSettingsTemplate()).replace(/@([A-Z_]+)@/g, (_, name) => quote(values[name]));
}
