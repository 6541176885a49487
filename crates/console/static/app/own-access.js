// What the signed-in person may use. It decides only what the console offers: the server authorizes every call.

import { call } from "../api/client.js";
import { route } from "./router.js";

/** @type {OwnAccess} */
const UNKNOWN = { Permissions: [], OtherRegions: [], DeniedActions: [] };
/** @type {Record<AssetType, string>} */
const LIST_ACTIONS = { key: "kms:ListKeys", secret: "secretsmanager:ListSecrets", parameter: "ssm:DescribeParameters" };

let own = UNKNOWN;
let generation = 0;

/** Reads it for the current Region. After a failure everything is offered, and each page reports its own errors. */
export async function readOwnAccess() {
  const mine = ++generation;
  const answer = await call("strongroom:DescribeOwnAccess", {}, route().region).catch(() => UNKNOWN);
  if (mine === generation) own = answer;
}

export const ownAccess = () => own;

/** Returns false if the server has said that all of these actions are denied. @param {string[]} actions */
export const may = (...actions) => actions.some((action) => !own.DeniedActions.includes(action));

/**
 * Returns whether `allow` gave the person this resource, while they may not list its kind.
 * @param {AssetType} type
 * @param {string} name The ARN of a key, or the name of a secret or parameter.
 */
export function isOnlyShared(type, name) {
  const path = type === "parameter" ? name.replace(/^\/?/, "/") : name;
  /** @param {HeldPermission} permission */
  const covers = ({ Type, Name, Pattern }) =>
    Type === type && (Name.endsWith("/*") ? path.startsWith(Name.slice(0, -1)) : [Name, Pattern].includes(path));
  return !may(LIST_ACTIONS[type]) && own.Permissions.some(covers);
}
