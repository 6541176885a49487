// Moves a secret to another KMS key.

import { call } from "../../api/client.js";
import { collect } from "../../api/pages.js";
import { note, notice, properties } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { count } from "../../ui/format.js";
import { encryptionKeyPicker } from "../keys/picker.js";
import { secretKey } from "./list.js";
import { checkUnchanged, DEFAULT_KEY } from "./secret.js";
import { keysOf, versionPages } from "./versions.js";

const KEEP = "Keep the former key.";

/** @param {Secret} secret */
export function changeKey(secret) {
  const key = encryptionKeyPicker(DEFAULT_KEY);
  const request = () => ({ SecretId: secret.ARN, KmsKeyId: key.value() });
  confirmChange({
    title: "Change encryption key",
    content: [
      properties(["Current key", secretKey(secret)]),
      key.element,
      note("The current, pending and previous versions are also encrypted under the new key. Either key opens them."),
      notice("warning", "Readers need kms:Decrypt on the new key", "Without it, they cannot read the next version."),
    ],
    confirm: "Change key",
    check: () => checkUnchanged(secret, (each) => each.KmsKeyId),
    changes: () => [{ operation: "secretsmanager:UpdateSecret", input: request() }],
    async send(region) {
      const input = request();
      await call("secretsmanager:UpdateSecret", input, region);
      return leftBehind(secret, input.KmsKeyId, region).catch(
        (error) => `New versions use the new key, but the others could not be checked. ${KEEP} ${error.message}`,
      );
    },
    success: "Changed the key. It decrypts every version.",
  });
}

/**
 * UpdateSecret succeeds even if it re-encrypts nothing. Returns a warning if the new key does not open every version.
 * @param {Secret} secret
 * @param {string} KeyId
 * @param {string} region
 */
async function leftBehind(secret, KeyId, region) {
  const key = await listedName(KeyId, region);
  const left = (await collect(versionPages(secret, region))).filter((version) => !keysOf(version).includes(key));
  if (left.some((version) => version.VersionStages?.includes("AWSCURRENT"))) {
    return (
      `New versions use the new key, but the current version was not re-encrypted. ${KEEP} ` +
      "Check that it is enabled and that you have kms:Encrypt on the new one, and change the key again."
    );
  }
  if (left.length > 0) return `Changed the key. It does not decrypt ${count(left.length, "earlier version")}. ${KEEP}`;
  return undefined;
}

/**
 * Returns a key as `keysOf` names it.
 * @param {string} KeyId
 * @param {string} region
 */
async function listedName(KeyId, region) {
  if (KeyId === DEFAULT_KEY) return KeyId;
  const { KeyMetadata } = await call("kms:DescribeKey", { KeyId }, region);
  return KeyMetadata.KeyManager === "AWS" ? DEFAULT_KEY : KeyMetadata.Arn;
}
