// Converts between a key policy and lists of key administrators and key users. The statements and their Sids are those
// of the AWS console, except that administrators who may not delete the key may not delete its material either.

import { rootArn } from "../../api/arn.js";
import { statementsOf } from "../access/statements.js";
import { cryptographicOperations, isAsymmetric, isSymmetric } from "./key.js";

/** @typedef {{ administrators: string[], canDelete: boolean, users: string[] }} Permissions */
/** @typedef {Pick<Key, "KeySpec" | "KeyUsage" | "Origin"> & { MultiRegion?: boolean }} KeyKind */

const ADMINISTRATORS_SID = "Allow access for Key Administrators";
const USERS_SID = "Allow use of the key";
const ADMINISTRATION = [
  "Create*",
  "Describe*",
  "Enable*",
  "List*",
  "Put*",
  "Update*",
  "Revoke*",
  "Disable*",
  "Get*",
  "TagResource",
  "UntagResource",
];

/**
 * @param {KeyKind} key
 * @param {Permissions} permissions
 */
export function buildPolicy(key, { administrators, canDelete, users }, Id = "key-consolepolicy-3") {
  const forServices = { Condition: { Bool: { "kms:GrantIsForAWSResource": "true" } } };
  const Statement = [
    {
      Sid: "Enable IAM User Permissions",
      Effect: "Allow",
      Principal: { AWS: rootArn() },
      Action: "kms:*",
      Resource: "*",
    },
    ...allow(ADMINISTRATORS_SID, administrators, [
      ...administratorActions(key),
      // Delete* includes DeleteImportedKeyMaterial, which has no waiting period.
      ...(canDelete ? ["Delete*", "ScheduleKeyDeletion", "CancelKeyDeletion"] : ["DeleteAlias"]),
    ]),
    ...allow(USERS_SID, users, userActions(key)),
    ...allow(
      "Allow attachment of persistent resources",
      users,
      ["CreateGrant", "ListGrants", "RevokeGrant"],
      forServices,
    ),
  ];
  return JSON.stringify({ Version: "2012-10-17", Id, Statement }, null, 2);
}

/**
 * Returns the permissions that a policy expresses, or undefined if building a policy from them would change anything.
 * @param {KeyKind} key
 * @param {string} text Any text that the user typed.
 */
export function parsePolicy(key, text) {
  try {
    return permissionsOf(key, JSON.parse(text));
  } catch {
    return undefined;
  }
}

/**
 * @param {KeyKind} key
 * @param {any} policy
 * @returns {(Permissions & { id?: string }) | undefined}
 */
function permissionsOf(key, policy) {
  const [administration, use] = [ADMINISTRATORS_SID, USERS_SID].map((sid) =>
    statementsOf(policy).find(({ Sid }) => Sid === sid),
  );
  const permissions = {
    administrators: [administration?.Principal?.AWS ?? []].flat(),
    canDelete: !administration || [administration.Action].flat().includes("kms:ScheduleKeyDeletion"),
    users: [use?.Principal?.AWS ?? []].flat(),
    id: policy.Id,
  };
  const rebuilt = JSON.parse(buildPolicy(key, permissions));
  return canonical({ ...policy, Id: "" }) === canonical({ ...rebuilt, Id: "" }) ? permissions : undefined;
}

/**
 * @param {string} Sid
 * @param {string[]} principals
 * @param {string[]} actions
 */
function allow(Sid, principals, actions, more = {}) {
  const Principal = { AWS: principals.length === 1 ? principals[0] : principals };
  return principals.length > 0
    ? [{ Sid, Effect: "Allow", Principal, Action: actions.map((action) => `kms:${action}`), Resource: "*", ...more }]
    : [];
}

/** @param {KeyKind} key */
function administratorActions(key) {
  return [
    ...ADMINISTRATION,
    ...(key.Origin === "EXTERNAL" ? ["ImportKeyMaterial"] : []),
    ...(isSymmetric(key) ? ["RotateKeyOnDemand"] : []),
    ...(key.MultiRegion ? ["ReplicateKey", "UpdatePrimaryRegion"] : []),
  ];
}

/** @param {KeyKind} key */
function userActions(key) {
  const actions = cryptographicOperations(key).map((name) => name.replace(/^(ReEncrypt|GenerateDataKey).*/, "$1*"));
  return [...new Set(actions), "DescribeKey", ...(isAsymmetric(key) ? ["GetPublicKey"] : [])];
}

/**
 * Serializes a policy so that the order of members and items, and a list of one item, make no difference.
 * @param {unknown} value
 * @returns {string}
 */
function canonical(value) {
  if (Array.isArray(value)) return value.length === 1 ? canonical(value[0]) : `[${value.map(canonical).sort()}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  return `{${Object.entries(value)
    .map(([name, member]) => `${JSON.stringify(name)}:${canonical(member)}`)
    .sort()}}`;
}
