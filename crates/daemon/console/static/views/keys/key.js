// What the views of a key share: its lookup, its name, and the operations of each key usage.

import { parseArn } from "../../api/arn.js";
import { call } from "../../api/client.js";
import { isNotFound } from "../../api/error.js";
import { collect, mapPages, pages } from "../../api/pages.js";
import { keyLink } from "../../app/links.js";
import { isOnlyShared, ownAccess } from "../../app/own-access.js";
import { href, route } from "../../app/router.js";
import { muted, status } from "../../ui/content.js";
import { humanize, relativeTime } from "../../ui/format.js";
import { lazy } from "../../ui/loading.js";

/** @typedef {{ key: Key, name: string }} NamedKey The name is the first alias, or else the key ID. */

/** The KeyVersion that selects the current version of a key that the Vault port has rotated. */
export const CURRENT_VERSION = 0;

/** @type {Record<string, string>} */
export const USAGE_LABELS = {
  ENCRYPT_DECRYPT: "Encrypt and decrypt",
  SIGN_VERIFY: "Sign and verify",
  GENERATE_VERIFY_MAC: "Generate and verify MAC",
  KEY_AGREEMENT: "Key agreement",
  ENCAPSULATE_DECAPSULATE: "Encapsulate and decapsulate",
};

/** @type {Record<string, string>} */
export const ORIGIN_LABELS = {
  AWS_KMS: "KMS",
  EXTERNAL: "External (import key material)",
  AWS_CLOUDHSM: "CloudHSM key store",
  EXTERNAL_KEY_STORE: "External key store",
};

/** @type {Record<string, string[]>} */
const USAGE_OPERATIONS = {
  ENCRYPT_DECRYPT: ["Encrypt", "Decrypt", "ReEncryptFrom", "ReEncryptTo"],
  SIGN_VERIFY: ["Sign", "Verify"],
  GENERATE_VERIFY_MAC: ["GenerateMac", "VerifyMac"],
  KEY_AGREEMENT: ["DeriveSharedSecret"],
  ENCAPSULATE_DECAPSULATE: ["Encapsulate", "Decapsulate"],
};
const DATA_KEY_OPERATIONS = [
  "GenerateDataKey",
  "GenerateDataKeyWithoutPlaintext",
  "GenerateDataKeyPair",
  "GenerateDataKeyPairWithoutPlaintext",
];

/** @param {Pick<Key, "KeySpec">} key */
export const isSymmetric = ({ KeySpec }) => KeySpec === "SYMMETRIC_DEFAULT";

/** @param {Pick<Key, "KeySpec">} key */
export const isAsymmetric = ({ KeySpec }) => !/^(SYMMETRIC|HMAC)_/.test(KeySpec);

/** @param {Key} key */
export const isPendingDeletion = ({ KeyState }) => /^Pending.*Deletion$/.test(KeyState);

/** @param {Key} key */
export const isEditable = (key) => key.KeyManager === "CUSTOMER" && !isPendingDeletion(key);

/** @param {Key} key */
export const isPrimary = (key) => key.MultiRegionConfiguration?.MultiRegionKeyType === "PRIMARY";

/** @param {Key} key */
export const rotatesAutomatically = (key) => isSymmetric(key) && key.Origin === "AWS_KMS";

/** @param {string} name */
export const shortAlias = (name) => name.replace(/^alias\//, "");

/**
 * Returns the cryptographic operations that a key supports, as grants and policies name them.
 * @param {Pick<Key, "KeySpec" | "KeyUsage">} key
 */
export function cryptographicOperations(key) {
  return [...(USAGE_OPERATIONS[key.KeyUsage] ?? []), ...(isSymmetric(key) ? DATA_KEY_OPERATIONS : [])];
}

/** @param {string} KeyId */
export function listAliases(KeyId) {
  return collect(aliasPages({ KeyId }));
}

/** KMS returns aliases in no particular order, so each page is sorted by name. */
function aliasPages(filter = {}) {
  return pages("kms:ListAliases", { ...filter, Limit: 100 }, ({ Aliases }) => Aliases.toSorted(byAliasName));
}

/** @type {(a: Alias, b: Alias) => number} */
const byAliasName = (a, b) => (a.AliasName < b.AliasName ? -1 : 1);

/** @param {string} KeyId */
export function grantPages(KeyId) {
  return pages("kms:ListGrants", { KeyId, Limit: 100 }, (page) => page.Grants);
}

/** @param {string} KeyId */
export async function readPolicy(KeyId) {
  return (await call("kms:GetKeyPolicy", { KeyId, PolicyName: "default" })).Policy;
}

/** @param {string} KeyId */
export async function lastUsed(KeyId) {
  const { KeyLastUsage } = await call("kms:GetKeyLastUsage", { KeyId });
  return relativeTime(KeyLastUsage?.Timestamp) ?? muted("None recorded");
}

/**
 * @param {string} reference A key ID, ARN or alias.
 * @returns {Promise<NamedKey>}
 */
export async function loadKey(reference) {
  const { KeyMetadata: key } = await call("kms:DescribeKey", { KeyId: reference });
  const shared = isOnlyShared("key", key.Arn) && ownAccess().Permissions.find(({ Pattern }) => Pattern === key.Arn);
  if (shared) return { key, name: shortAlias(shared.Name) };
  // Without permission to list aliases, the key is shown by its ID.
  const aliases = await collect(aliasPages({ KeyId: key.Arn }), 1).catch(() => []);
  return { key, name: shortAlias(aliases[0]?.AliasName ?? key.KeyId) };
}

/**
 * Links to the key of a secret, parameter or bucket, and marks it if it cannot be used.
 * @param {string} KeyId An ID, ARN or alias.
 */
export function keyWithState(KeyId, region = route().region) {
  // An AWS managed key is always enabled, and describing it could create it.
  if (KeyId.includes("alias/aws/")) return keyLink(KeyId, region);
  const state = call("kms:DescribeKey", { KeyId }, parseArn(KeyId)?.region ?? region).then(
    ({ KeyMetadata: { KeyState } }) => KeyState !== "Enabled" && humanize(KeyState),
    (error) => isNotFound(error) && "Not found",
  );
  return [keyLink(KeyId, region), lazy(state.then((text) => [" ", text && status("danger", text)]))];
}

/**
 * Returns the breadcrumbs of a page below a key's page.
 * @param {NamedKey} named
 * @returns {[string, string][]}
 */
export function keyParents({ key, name }) {
  return [
    ["Customer managed keys", href(["keys"])],
    [name, href(["keys", key.KeyId])],
  ];
}

/** Yields the custom key stores, each with `hasToken`. */
export function keyStores() {
  const source = pages("kms:DescribeCustomKeyStores", {}, (response) => response.CustomKeyStores);
  return mapPages(source, (stores) =>
    Promise.all(stores.map(async (store) => ({ ...store, hasToken: await hasToken(store) }))),
  );
}

/**
 * The API does not say whether a cluster ID stands for a PKCS#11 token. It does if the store has no trust anchor, or is
 * connected although there is no such cluster.
 * @param {KeyStore} store
 */
async function hasToken({ CloudHsmClusterId: id, TrustAnchorCertificate: anchor, ConnectionState: state }) {
  if (!id || !anchor) return Boolean(id);
  if (state !== "CONNECTED") return false;
  const found = await call("cloudhsm:DescribeClusters", { Filters: { clusterIds: [id] } }).catch(() => undefined);
  return found?.Clusters.length === 0;
}
