// The type and the key under which the console stores a parameter's next version.

import { call } from "../../api/client.js";
import { arnLink } from "../../app/links.js";
import { properties } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { lazy } from "../../ui/loading.js";
import { DEFAULT_KEY, parameterKey } from "./parameter.js";

/** @typedef {Pick<ParameterVersion, "Type" | "KeyId">} Protection */

/**
 * Returns the type and key for a value from an earlier version. They are the latest version's, unless that would move
 * the value to the default key or leave it unencrypted.
 * @param {Parameter} latest
 * @param {Protection} earlier
 */
export function protection(latest, earlier) {
  const { Type, KeyId } = earlier.KeyId && (!latest.KeyId || latest.hasDefaultKey) ? earlier : latest;
  return { Type, KeyId };
}

/** Also shows the key that an alias names now, because it may have moved. @param {Protection} settings */
export function protectionProperties({ Type, KeyId }) {
  const target = async () => arnLink((await call("kms:DescribeKey", { KeyId })).KeyMetadata.Arn);
  const canMove = KeyId?.includes("alias/") && KeyId !== DEFAULT_KEY;
  return properties(
    ["Type", Type],
    ["Encryption key", [parameterKey({ KeyId }), canMove && h("div", {}, lazy(target()))]],
  );
}
