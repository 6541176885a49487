// Presents the permissions that `strongroom allow` gives, and their resources and holders.

import { href } from "../../app/router.js";
import { link } from "../../ui/buttons.js";
import { dateTime } from "../../ui/format.js";

/** The label of each level, the default first. @type {Record<AssetType, Record<string, string>>} */
export const LEVELS = {
  key: {
    use: "Use",
    "encrypt-only": "Encrypt only",
    "decrypt-only": "Decrypt only",
    sign: "Sign",
    verify: "Verify",
    administer: "Administer",
    share: "Share",
  },
  secret: {
    read: "Read",
    write: "Read and write",
    delete: "Delete and restore",
    list: "Read, and list all names",
    share: "Share",
  },
  parameter: { read: "Read", write: "Read and write", list: "Read, and list all names", share: "Share" },
};

/** @param {{ Type: AssetType, Level: string }} permission */
export const levelLabel = ({ Type, Level }) => LEVELS[Type][Level] ?? Level;

/** @param {{ Name: string }} resource */
export const isPrefix = ({ Name }) => Name.endsWith("/*");

/** @param {HeldPermission} permission */
export const regionOf = ({ Pattern }) => Pattern.split(":")[3];

/** Returns a phrase such as "Read on secret shop/db". @param {HeldPermission} permission */
export function permissionText(permission) {
  const { Type, Name } = permission;
  return `${levelLabel(permission)} on ${isPrefix(permission) ? `the ${Type}s in` : Type} ${Name}`;
}

/** @param {HeldPermission} permission */
export const untilText = ({ Expires }) => Expires !== undefined && [", until ", dateTime(Expires)];

/** A giver that was deleted has only its ID. Earlier versions recorded none. @param {HeldPermission} permission */
export function giverName({ GivenBy }) {
  if (GivenBy === "root") return "the root user";
  return GivenBy && (GivenBy.includes("/") ? GivenBy : `the deleted principal ${GivenBy}`);
}

/** Returns a phrase such as ", given to user/dave by user/lead". @param {HeldPermission} permission */
export function givenText(permission) {
  const giver = giverName(permission);
  return `, given to ${permission.Holder}${giver ? ` by ${giver}` : ""}`;
}

/**
 * Links to a key, secret, parameter or folder.
 * @param {{ Type: AssetType, Name: string }} resource
 * @param {string} [region]
 */
export function assetLink({ Type, Name }, region) {
  if (!isPrefix({ Name })) return link(Name, href([`${Type}s`, Name], {}, region));
  return link(Name, href(["secrets"], { folder: Name.slice(0, -1).replace(/^\//, "") }, region));
}

/** @param {string} label Such as `user/dave`, or `root`. */
export function holderLink(label) {
  const [, type, name] = /^(user|group|role)\/([^/]+)$/.exec(label) ?? [];
  return type ? link(label, href([`${type}s`, name], { tab: type === "group" ? undefined : "access" })) : label;
}
