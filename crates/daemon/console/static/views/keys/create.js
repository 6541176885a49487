// Creates a key and its alias. Once the key exists, only the alias can be tried again.

import { call } from "../../api/client.js";
import { href, navigate } from "../../app/router.js";
import { linkButton, submitButton } from "../../ui/buttons.js";
import { card, copyable, notice } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { flash } from "../../ui/flash.js";
import { form } from "../../ui/form.js";
import { problem } from "../../ui/problem.js";
import { aliasField } from "./aliases.js";
import { shortAlias } from "./key.js";

/**
 * Opens the new key's page, or returns the form that replaces the wizard if the key still needs its alias.
 * After a lost response it does not look for the key: a similar key of someone else must never get the alias.
 * @param {object} request
 * @param {string} alias
 * @param {string} region
 */
export async function createKey(request, alias, region) {
  const { KeyMetadata: key } = await call("kms:CreateKey", request, region);
  return nameKey(key, alias, region).catch((error) => aliasForm(key, alias, region, problem(error)));
}

/**
 * @param {Key} key
 * @param {string} AliasName
 * @param {string} region
 */
async function nameKey({ KeyId }, AliasName, region) {
  await call("kms:CreateAlias", { AliasName, TargetKeyId: KeyId }, region);
  navigate(href(["keys", KeyId], {}, region));
  flash(`Created key ${shortAlias(AliasName)}.`);
}

/**
 * @param {Key} key
 * @param {string} name
 * @param {string} region
 * @param {HTMLElement} cause Why the key has no alias.
 */
function aliasForm(key, name, region, cause) {
  const alias = aliasField(shortAlias(name));
  const retry = form({
    content: card(alias.element),
    actions: [
      linkButton("Continue without an alias", href(["keys", key.KeyId]), "plain"),
      submitButton("Create alias"),
    ],
    submit() {
      cause.remove();
      return nameKey(key, alias.value(), region);
    },
  });
  const created = notice("success", "The key was created, but it has no alias yet", copyable("key ID", key.KeyId));
  return h("div", { class: "stack narrow" }, created, cause, retry);
}
