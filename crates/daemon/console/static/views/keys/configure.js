// The first step of the wizard: a key's type, usage, spec, origin and regionality.

import { optional } from "../../api/error.js";
import { collect } from "../../api/pages.js";
import { session } from "../../api/worker.js";
import { h } from "../../ui/dom.js";
import { field, input, plainOptions, select, setOptions, tiles } from "../../ui/fields.js";
import { loaded } from "../../ui/loading.js";
import { keyStores, ORIGIN_LABELS, USAGE_LABELS } from "./key.js";

const RSA = ["RSA_2048", "RSA_3072", "RSA_4096"];
const NIST = ["ECC_NIST_P256", "ECC_NIST_P384", "ECC_NIST_P521"];
const TOKEN_SIGNING = [...RSA, ...NIST, "ECC_SECG_P256K1"];

/** The usages of each key type, with a description and the key specs. @type {Record<string, Record<string, [string, string[]]>>} */
const KINDS = {
  symmetric: {
    ENCRYPT_DECRYPT: ["Protect data and data keys with AES-256-GCM.", ["SYMMETRIC_DEFAULT"]],
    GENERATE_VERIFY_MAC: ["Authenticate messages with HMAC.", ["HMAC_256", "HMAC_224", "HMAC_384", "HMAC_512"]],
  },
  asymmetric: {
    ENCRYPT_DECRYPT: ["Anyone with the public key can encrypt.", [...RSA, "SM2"]],
    SIGN_VERIFY: [
      "Anyone with the public key can verify.",
      [...RSA, ...NIST, "ECC_NIST_EDWARDS25519", "ECC_SECG_P256K1", "ML_DSA_44", "ML_DSA_65", "ML_DSA_87", "SM2"],
    ],
    KEY_AGREEMENT: ["Derive shared secrets with ECDH.", [...NIST, "SM2"]],
    ENCAPSULATE_DECAPSULATE: ["Establish post-quantum shared secrets.", ["ML_KEM_768", "ML_KEM_512", "ML_KEM_1024"]],
  },
};

/** @type {Record<string, string>} */
const ORIGINS = {
  AWS_KMS: "The server generates the key material.",
  EXTERNAL: "You import the key material afterwards.",
  AWS_CLOUDHSM: "The key material stays in your HSM.",
  EXTERNAL_KEY_STORE: "The key material stays in an external key manager.",
};

/** @type {[string, string, string][]} */
const TYPES = [
  ["symmetric", "Symmetric", "One secret key for encryption or for MACs."],
  ["asymmetric", "Asymmetric", "A public and private key pair."],
];

/** @type {[string, string, string][]} */
const REGIONALITIES = [
  ["single", "Single-Region key", "The key can never be replicated."],
  ["multi", "Multi-Region key", "The key can be replicated to other Regions."],
];

export function configureStep() {
  const type = tiles("Key type", TYPES);
  const usage = tiles("Key usage", usageChoices("symmetric"));
  const spec = select([]);
  const origin = tiles("Key material origin", originChoices("SYMMETRIC_DEFAULT", []));
  const regionality = tiles("Regionality", REGIONALITIES);
  const store = select([]);
  const externalId = input({ required: true });
  const fields = {
    spec: field("Key spec", spec),
    store: field("Custom key store", store),
    externalId: field("External key ID", externalId, "The ID of an existing key in the external key manager."),
  };
  /** @type {KeyStore[]} */
  let stores = [];

  /** Each choice limits those below it. @param {EventTarget | null} [changed] */
  function update(changed) {
    const isSource = (/** @type {{ element: Element }} */ group) =>
      changed instanceof Node && group.element.contains(changed);
    if (isSource(type)) usage.setChoices(usageChoices(type.value()));
    const specs = KINDS[type.value()][usage.value()][1].filter(
      (name) => name !== "SM2" || session().partition === "aws-cn",
    );
    if (changed !== spec) setOptions(spec, plainOptions(specs));
    const suitable = stores.filter((candidate) => canHold(candidate, spec.value, usage.value()));
    if (!isSource(origin)) origin.setChoices(originChoices(spec.value, suitable));
    const usable = suitable.filter((candidate) => storeType(candidate) === origin.value());
    if (changed !== store) {
      setOptions(
        store,
        usable.map((candidate) => [candidate.CustomKeyStoreId, candidate.CustomKeyStoreName]),
      );
    }
    fields.spec.hidden = specs.length === 1;
    fields.store.hidden = usable.length === 0;
    fields.externalId.hidden = origin.value() !== "EXTERNAL_KEY_STORE";
    regionality.element.hidden = usable.length > 0;
  }

  const storeSearch = loaded(async () => {
    stores = await connectedStores();
    if (stores.length > 0) update();
    return undefined;
  });
  const element = h(
    "div",
    { class: "stack" },
    type.element,
    usage.element,
    fields.spec,
    origin.element,
    storeSearch,
    fields.store,
    fields.externalId,
    regionality.element,
  );
  element.addEventListener("change", ({ target }) => update(target));
  update();

  const value = () => ({
    KeySpec: spec.value,
    KeyUsage: usage.value(),
    Origin: origin.value(),
    MultiRegion: (!regionality.element.hidden && regionality.value() === "multi") || undefined,
    CustomKeyStoreId: fields.store.hidden ? undefined : store.value,
    XksKeyId: fields.externalId.hidden ? undefined : externalId.value,
  });
  return { element, value };
}

/** Without permission to list key stores, the wizard offers only the other origins. */
async function connectedStores() {
  const stores = (await optional(collect(keyStores()), /^AccessDenied/)) ?? [];
  return stores.filter((store) => store.ConnectionState === "CONNECTED");
}

/** @param {KeyStore} store */
const storeType = (store) => store.CustomKeyStoreType ?? "AWS_CLOUDHSM";

/**
 * @param {KeyStore} store
 * @param {string} spec
 * @param {string} usage
 */
function canHold(store, spec, usage) {
  return spec === "SYMMETRIC_DEFAULT" || (store.hasToken && usage === "SIGN_VERIFY" && TOKEN_SIGNING.includes(spec));
}

/**
 * @param {string} type
 * @returns {[string, string, string][]}
 */
function usageChoices(type) {
  return Object.entries(KINDS[type]).map(([usage, [description]]) => [usage, USAGE_LABELS[usage], description]);
}

/**
 * @param {string} spec
 * @param {KeyStore[]} stores
 * @returns {[string, string, string][]}
 */
function originChoices(spec, stores) {
  const imported = spec.startsWith("ML_") ? [] : ["EXTERNAL"];
  const stored = new Set(stores.map(storeType).sort());
  return ["AWS_KMS", ...imported, ...stored].map((origin) => [origin, ORIGIN_LABELS[origin], ORIGINS[origin]]);
}
