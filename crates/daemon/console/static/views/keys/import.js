// Imports key material. The user wraps it elsewhere, so plaintext key material never enters the browser.

import { FileArgument } from "../../api/cli.js";
import { call } from "../../api/client.js";
import { href, navigate } from "../../app/router.js";
import { button, download, linkButton, submitButton } from "../../ui/buttons.js";
import { codeBlock, disclosure, note, notice, page, panel } from "../../ui/content.js";
import { commandPreview } from "../../ui/dialog.js";
import { fill, h } from "../../ui/dom.js";
import { field, input, optionalLabel, plainOptions, select } from "../../ui/fields.js";
import { flash } from "../../ui/flash.js";
import { form, protectInput } from "../../ui/form.js";
import { dateTime } from "../../ui/format.js";
import { InputError } from "../../ui/problem.js";
import { isAsymmetric, isSymmetric, keyParents, loadKey } from "./key.js";

/** The API's limit for the wrapped key material and the import token. */
const FILE_BYTES_MAX = 6144;
/** The shortest result of wrapping with an RSA key. Anything shorter could be plaintext. */
const WRAPPED_BYTES_MIN = 256;

/** @param {string} reference */
export async function importPage(reference) {
  const named = await loadKey(reference);
  const header = { title: "Import key material", parents: keyParents(named) };
  if (named.key.Origin !== "EXTERNAL") {
    return page(
      header,
      notice("info", "This key does not accept imported key material", "Create a key with the origin External."),
    );
  }
  /** @type {{ token?: string }} */
  const downloaded = {};
  return page(
    { ...header, description: "Wrap your key material on a machine that you trust, and upload only the result." },
    h("div", { class: "stack narrow" }, parametersForm(named.key, downloaded), uploadForm(named.key, downloaded)),
  );
}

/**
 * @param {Key} key
 * @param {{ token?: string }} downloaded
 */
function parametersForm(key, downloaded) {
  const spec = select(plainOptions(["RSA_4096", "RSA_3072", "RSA_2048"]));
  const hybrid = isAsymmetric(key) ? ["RSA_AES_KEY_WRAP_SHA_256", "RSA_AES_KEY_WRAP_SHA_1"] : [];
  const algorithm = select(
    plainOptions([...hybrid, ...(key.KeySpec.startsWith("RSA_") ? [] : ["RSAES_OAEP_SHA_256", "RSAES_OAEP_SHA_1"])]),
  );
  const result = h("div", { class: "stack", "aria-live": "polite" });
  async function submit() {
    const parameters = await call("kms:GetParametersForImport", {
      KeyId: key.Arn,
      WrappingKeySpec: spec.value,
      WrappingAlgorithm: algorithm.value,
    });
    downloaded.token = parameters.ImportToken;
    result.dataset.leaveWarning =
      "Material that you wrap with this key needs its import token, which you have not downloaded.";
    fill(
      result,
      notice("success", undefined, [
        "The wrapping key and import token are valid until ",
        dateTime(parameters.ParametersValidTo),
        ".",
      ]),
      h(
        "div",
        { class: "actions" },
        button("Download wrapping public key", () =>
          download("WrappingPublicKey.bin", fromBase64(parameters.PublicKey)),
        ),
        button("Download import token", () => {
          download("ImportToken.bin", fromBase64(parameters.ImportToken));
          delete result.dataset.leaveWarning;
        }),
      ),
      disclosure("Wrap with OpenSSL", codeBlock("OpenSSL commands", wrappingCommands(algorithm.value))),
    );
  }
  const content = h(
    "div",
    { class: "field-row" },
    field("Wrapping key spec", spec),
    field("Wrapping algorithm", algorithm),
  );
  return panel(
    { title: "Step 1: Download the wrapping public key and import token" },
    form({ content, actions: submitButton("Generate wrapping key", "normal"), submit }),
    result,
  );
}

/**
 * @param {Key} key
 * @param {{ token?: string }} downloaded
 */
function uploadForm(key, downloaded) {
  const material = input({
    type: "file",
    required: true,
    "data-invalid": "Choose the file with the wrapped key material.",
  });
  const token = input({ type: "file" });
  const expiry = input({ type: "datetime-local" });
  const type = select(
    [
      ["NEW_KEY_MATERIAL", "New key material"],
      ["EXISTING_KEY_MATERIAL", "Key material that was imported before"],
    ],
    key.KeyState === "PendingImport" && key.CurrentKeyMaterialId ? "EXISTING_KEY_MATERIAL" : undefined,
  );
  const settings = () => ({
    KeyId: key.Arn,
    ImportType: isSymmetric(key) ? type.value : undefined,
    ExpirationModel: expiry.value ? "KEY_MATERIAL_EXPIRES" : "KEY_MATERIAL_DOES_NOT_EXPIRE",
    ValidTo: expiry.value ? new Date(expiry.value).getTime() / 1000 : undefined,
  });
  const files = {
    EncryptedKeyMaterial: new FileArgument("EncryptedKeyMaterial.bin"),
    ImportToken: new FileArgument("ImportToken.bin"),
  };
  async function submit() {
    const ImportToken = token.files?.[0] ? await toBase64(token.files[0]) : downloaded.token;
    if (!ImportToken) {
      throw new InputError(
        "The import token is missing",
        "Choose the token that you downloaded with the wrapping key.",
      );
    }
    const wrapped = material.files?.[0];
    if (!wrapped || (await looksLikePlaintext(wrapped))) {
      throw new InputError(
        "This file is not wrapped key material",
        "It looks like a plaintext key, so it was not sent. Wrap the key material first.",
      );
    }
    const request = { ...settings(), ImportToken, EncryptedKeyMaterial: await toBase64(wrapped) };
    const { KeyMaterialId } = await call("kms:ImportKeyMaterial", request);
    const [message, tone] = await outcome(key, KeyMaterialId, request.ImportType);
    navigate(href(["keys", key.KeyId], { tab: "rotation" }));
    flash(message, tone);
  }
  const fields = panel(
    { title: "Step 2: Upload the wrapped key material" },
    field("Wrapped key material", material),
    field(optionalLabel("Import token"), token, "The default is the token from step 1."),
    isSymmetric(key) && field("Import type", type),
    field(optionalLabel("Expiration date"), expiry, "In your time zone, at most 365 days from now."),
    note("Keep a copy of the key material. You need it again if it expires or is deleted."),
    commandPreview(() => [{ operation: "kms:ImportKeyMaterial", input: { ...settings(), ...files } }]),
  );
  return protectInput(
    form({
      content: fields,
      actions: [linkButton("Cancel", href(["keys", key.KeyId]), "plain"), submitButton("Upload key material")],
      submit,
    }),
  );
}

/**
 * KMS accepts any new material for a later rotation, also while the key lacks the material that it has used.
 * @param {Key} key
 * @param {string | undefined} materialId
 * @param {string | undefined} importType
 * @returns {Promise<[string, "success" | "warning"]>}
 */
async function outcome({ Arn }, materialId, importType) {
  const { KeyMetadata: key } = await call("kms:DescribeKey", { KeyId: Arn }).catch(() => ({ KeyMetadata: undefined }));
  if (!key) return ["The material was accepted, but the state of the key could not be read.", "warning"];
  const isWaiting = importType === "NEW_KEY_MATERIAL" && materialId !== key.CurrentKeyMaterialId;
  if (key.KeyState === "PendingImport") {
    const cause = isWaiting
      ? "This is not the material that it has used, so it was only stored for a rotation."
      : "It has also used other material, which is missing.";
    return [`The key still cannot be used. ${cause}`, "warning"];
  }
  return [
    isWaiting
      ? "Imported new key material. The key uses it after you choose Rotate now."
      : "Imported the key material.",
    "success",
  ];
}

/** @param {string} algorithm */
function wrappingCommands(algorithm) {
  const hash = algorithm.endsWith("_256") ? "sha256" : "sha1";
  /** @type {(from: string, to: string) => string} */
  const oaep = (from, to) =>
    `openssl pkeyutl -encrypt -in ${from} -out ${to} \\\n  -pubin -keyform DER -inkey WrappingPublicKey.bin \\\n  -pkeyopt rsa_padding_mode:oaep -pkeyopt rsa_oaep_md:${hash} -pkeyopt rsa_mgf1_md:${hash}`;
  if (algorithm.startsWith("RSAES_")) return oaep("PlaintextKeyMaterial.bin", "EncryptedKeyMaterial.bin");
  return [
    "# PlaintextKeyMaterial.der is the private key in PKCS #8 format.",
    "openssl rand -out aes.bin 32",
    oaep("aes.bin", "EncryptedKeyMaterial.bin"),
    `openssl enc -id-aes256-wrap-pad -iv A65959A6 -K "$(od -An -v -tx1 aes.bin | tr -d ' \\n')" \\\n  -in PlaintextKeyMaterial.der >> EncryptedKeyMaterial.bin`,
    "rm aes.bin",
  ].join("\n");
}

/** Recognizes short files, text such as PEM, and DER private keys. @param {File} file */
async function looksLikePlaintext(file) {
  const head = new Uint8Array(await file.slice(0, WRAPPED_BYTES_MIN).arrayBuffer());
  const isText = head.every((byte) => byte < 0x80);
  const length = head[1] === 0x82 ? head[2] * 256 + head[3] + 4 : head[2] + 3;
  const isDerSequence = head[0] === 0x30 && [0x81, 0x82].includes(head[1]) && length === file.size;
  return file.size < WRAPPED_BYTES_MIN || isText || isDerSequence;
}

/** @param {string} text */
function fromBase64(text) {
  return Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
}

/** @param {File} file */
async function toBase64(file) {
  if (file.size > FILE_BYTES_MAX) {
    throw new InputError("The file is too large", `${file.name} has more than ${FILE_BYTES_MAX} bytes.`);
  }
  return btoa(String.fromCharCode(...new Uint8Array(await file.arrayBuffer())));
}
