// How to use a key, and a form that tries it.

import { FileArgument } from "../../api/cli.js";
import { call } from "../../api/client.js";
import { may } from "../../app/own-access.js";
import { submitButton } from "../../ui/buttons.js";
import { codeBlock, panel } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { field, input, pairEditor, plainOptions, select } from "../../ui/fields.js";
import { form } from "../../ui/form.js";
import { usagePanel } from "../how-to-use.js";
import { CURRENT_VERSION, isSymmetric } from "./key.js";

const FILE = "note";

/**
 * @param {Key} key
 * @param {string} KeyId An alias, ID or ARN.
 */
export function useTab(key, KeyId) {
  return [usagePanel(example(key, KeyId)), key.KeyState === "Enabled" && trial(key)];
}

/**
 * @param {Key} key
 * @param {string} KeyId
 * @returns {import("../how-to-use.js").Example}
 */
function example(key, KeyId) {
  const file = new FileArgument(FILE);
  switch (key.KeyUsage) {
    case "ENCRYPT_DECRYPT":
      return {
        operation: "kms:Encrypt",
        input: { KeyId, Plaintext: file, ...(!isSymmetric(key) && { EncryptionAlgorithm: algorithms(key)[0] }) },
        result: ["CiphertextBlob"],
        command: isSymmetric(key) ? [["encrypt", "--key", KeyId], FILE] : undefined,
      };
    case "SIGN_VERIFY":
      return {
        operation: "kms:Sign",
        input: { KeyId, Message: file, SigningAlgorithm: algorithms(key)[0] },
        result: ["Signature"],
        command: [["sign", "--key", KeyId], FILE],
      };
    case "GENERATE_VERIFY_MAC":
      return {
        operation: "kms:GenerateMac",
        input: { KeyId, Message: file, MacAlgorithm: algorithms(key)[0] },
        result: ["Mac"],
      };
    default:
      return { operation: "kms:GetPublicKey", input: { KeyId }, result: ["PublicKey"] };
  }
}

/** Returns the key's algorithms, with SHA-1 last. @param {Key} key */
function algorithms(key) {
  const all = key.EncryptionAlgorithms ?? key.SigningAlgorithms ?? key.MacAlgorithms ?? [];
  return all.toSorted((a, b) => Number(a.endsWith("SHA_1")) - Number(b.endsWith("SHA_1")));
}

/** @param {Key} key */
function trial(key) {
  const isSigning = key.KeyUsage === "SIGN_VERIFY";
  if (!isSigning && key.KeyUsage !== "ENCRYPT_DECRYPT") return undefined;
  if (!may(isSigning ? "kms:Sign" : "kms:Encrypt")) return undefined;
  // An algorithm for digests cannot sign a text.
  const algorithm = select(plainOptions(algorithms(key).filter((name) => !name.includes("_PH_"))));
  const [text, result] = [input({ required: true }), h("div", { role: "status" })];
  // A policy can allow the key only with an encryption context.
  const context = pairEditor(["Context key", "Context value"], "Add encryption context");
  async function submit() {
    fill(result);
    const [KeyId, data] = [key.Arn, btoa(String.fromCharCode(...new TextEncoder().encode(text.value)))];
    if (isSigning) {
      const request = { KeyId, KeyVersion: CURRENT_VERSION, Message: data, SigningAlgorithm: algorithm.value };
      const { Signature } = await call("kms:Sign", request);
      fill(result, codeBlock("signature", Signature));
    } else {
      const EncryptionContext = context.value().length > 0 ? Object.fromEntries(context.value()) : undefined;
      const encrypted = await call("kms:Encrypt", {
        KeyId,
        Plaintext: data,
        EncryptionAlgorithm: algorithm.value,
        EncryptionContext,
      });
      fill(result, codeBlock("ciphertext", encrypted.CiphertextBlob));
    }
  }
  const description = isSigning
    ? "This makes a real signature, shown in Base64, and the audit log records it."
    : "The ciphertext is shown in Base64, and the audit log records the call.";
  return panel(
    { title: "Try it", description },
    form({
      content: [
        field("Text", text),
        algorithm.length > 1 && field("Algorithm", algorithm),
        isSymmetric(key) && context.element,
        result,
      ],
      actions: submitButton(isSigning ? "Sign" : "Encrypt", "normal"),
      submit,
    }),
  );
}
