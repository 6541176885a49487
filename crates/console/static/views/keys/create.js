// Creates a key and its alias. Once the key exists, only the alias can be tried again.

import { call } from "../../api/client.js";
import { isOutcomeUnknown } from "../../api/error.js";
import { collect, pages } from "../../api/pages.js";
import { href, navigate } from "../../app/router.js";
import { linkButton, submitButton } from "../../ui/buttons.js";
import { card, copyable, notice } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { flash } from "../../ui/flash.js";
import { form } from "../../ui/form.js";
import { problem } from "../../ui/problem.js";
import { aliasField } from "./aliases.js";
import { listAliases, shortAlias } from "./key.js";

/** @typedef {import("./policy.js").KeyKind & { Description?: string }} KeyRequest */

/**
 * Opens the new key's page, or returns the form that replaces the wizard if the key still needs its alias.
 * @param {KeyRequest} request
 * @param {string} alias
 * @param {string} region
 */
export async function createKey(request, alias, region) {
  const before = await keyIds(region).catch(() => undefined);
  let key;
  try {
    key = (await call("kms:CreateKey", request, region)).KeyMetadata;
  } catch (error) {
    const found =
      before && isOutcomeUnknown(error) && (await findNewKey(request, before, region).catch(() => undefined));
    if (!found) throw error;
    const explanation = notice(
      "warning",
      "The server's response was lost",
      "This key has your settings and did not exist before. The request was not repeated.",
    );
    return aliasForm(found, alias, region, explanation);
  }
  return nameKey(key, alias, region).catch((error) => aliasForm(key, alias, region, problem(error)));
}

/** @param {string} region */
async function keyIds(region) {
  return new Set(
    await collect(pages("kms:ListKeys", { Limit: 1000 }, (page) => page.Keys.map((key) => key.KeyId), region)),
  );
}

/**
 * Returns the key that a request without a response created, if exactly one new key without an alias matches it.
 * @param {KeyRequest} request
 * @param {Set<string>} before
 * @param {string} region
 */
async function findNewKey({ KeySpec, KeyUsage, Origin, Description = "" }, before, region) {
  const candidates = [];
  for (const KeyId of [...(await keyIds(region))].filter((id) => !before.has(id))) {
    const { KeyMetadata: key } = await call("kms:DescribeKey", { KeyId }, region);
    const isSame =
      key.KeySpec === KeySpec && key.KeyUsage === KeyUsage && key.Origin === Origin && key.Description === Description;
    if (isSame && (await listAliases(key.Arn)).length === 0) candidates.push(key);
  }
  return candidates.length === 1 ? candidates[0] : undefined;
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
