// Points an alias to another key.

import { call } from "../../api/client.js";
import { mapPages } from "../../api/pages.js";
import { keyReference } from "../../app/links.js";
import { href, navigate } from "../../app/router.js";
import { note, notice } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { picker } from "../../ui/picker.js";
import { InputError } from "../../ui/problem.js";
import { isAsymmetric, isPendingDeletion, isSymmetric, listAliases, shortAlias } from "./key.js";
import { keyPages } from "./search.js";

/**
 * @param {Key} key The key that has the alias now.
 * @param {Alias} alias
 */
export function moveAlias(key, { AliasName }) {
  /** @param {InventoryKey} row */
  function suggestion({ KeyId: id, Aliases = [], Metadata: other }) {
    return {
      name: Aliases.map(shortAlias).join(", ") || id,
      value: other && Aliases.length > 0 ? shortAlias(Aliases[0]) : id,
      detail: [id, other?.KeySpec].filter(Boolean).join(" · "),
    };
  }
  const target = picker(
    "Target key",
    "Select a key of the same type and usage, or enter its alias, ID or ARN.",
    (text) =>
      mapPages(keyPages({ filters: { manager: "CUSTOMER", name: text } }), (rows) =>
        rows.filter((row) => row.KeyId !== key.KeyId && canReplace(key, row.Metadata)).map(suggestion),
      ),
  );
  let TargetKeyId = "";
  /** UpdateAlias accepts no alias as its target. */
  async function prepare() {
    const KeyId = keyReference(target.value());
    TargetKeyId = KeyId.includes("alias/") ? (await call("kms:DescribeKey", { KeyId })).KeyMetadata.KeyId : KeyId;
  }
  const targetId = () => (keyReference(target.value()).includes("alias/") ? TargetKeyId || "KEY_ID" : target.value());
  target.control.addEventListener("input", () => (TargetKeyId = ""));
  confirmChange({
    title: `Move ${AliasName}`,
    content: [
      notice(
        "warning",
        "Calls that use the alias go to the target key at once",
        "They can no longer decrypt or verify what this key produced. For that, keep this key and use its ID.",
      ),
      target.element,
      note("The target key has its own policy and grants. Check that they allow the same callers."),
    ],
    confirm: "Move alias",
    prepare,
    async check() {
      if (targetId().endsWith(key.KeyId)) throw new InputError("There are no changes", "This key has the alias.");
      await checkHasAlias(key, AliasName);
    },
    changes: () => [{ operation: "kms:UpdateAlias", input: { AliasName, TargetKeyId: targetId() } }],
    success: `Moved ${AliasName}.`,
    then: () => navigate(href(["keys", targetId().replace(/.*\//, "")], { tab: "aliases" })),
  });
}

/**
 * UpdateAlias and DeleteAlias take only a name, whichever key it points to by now.
 * @param {Key} key
 * @param {string} name
 */
export async function checkHasAlias(key, name) {
  if (!(await listAliases(key.Arn)).some((alias) => alias.AliasName === name)) {
    throw new InputError("Someone else has moved or deleted this alias", "Open the alias again to see its key.");
  }
}

/**
 * KMS API, UpdateAlias: both keys must have the same type and usage.
 * @param {Key} key
 * @param {Key | undefined} other Absent if the caller may not describe it.
 */
function canReplace(key, other) {
  if (!other) return true;
  const isSameType = isSymmetric(key) === isSymmetric(other) && isAsymmetric(key) === isAsymmetric(other);
  return isSameType && key.KeyUsage === other.KeyUsage && !isPendingDeletion(other);
}
