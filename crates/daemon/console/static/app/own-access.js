// What the signed-in person may use. It decides only what the console offers: the server authorizes every call.

import { parseArn } from "../api/arn.js";
import { call } from "../api/client.js";
import { session } from "../api/worker.js";
import { route } from "./router.js";

/** @type {OwnAccess} */
const UNKNOWN = { Permissions: [], OtherRegions: [], DeniedActions: [] };
/** @type {Record<AssetType, string>} */
const LIST_ACTIONS = { key: "kms:ListKeys", secret: "secretsmanager:ListSecrets", parameter: "ssm:DescribeParameters" };

let own = UNKNOWN;
let generation = 0;
/** The denied actions by ARN. @type {Map<string, string[]>} */
const deniedOn = new Map();

/** Reads it for the current Region. After a failure everything is offered, and each page reports its own errors. */
export async function readOwnAccess() {
  const mine = ++generation;
  deniedOn.clear();
  const answer = await call("strongroom:DescribeOwnAccess", {}, route().region).catch(() => UNKNOWN);
  if (mine === generation) own = answer;
}

/**
 * Asks which of `actions` are denied on a key, secret, parameter or HSM cluster.
 * Another account's policies cannot be evaluated.
 * @param {string} arn
 * @param {string[]} actions
 */
export async function readAccessTo(arn, actions) {
  const place = parseArn(arn);
  if (place?.account !== session().account) return;
  const input = { Resource: arn, Actions: actions };
  const answer = await call("strongroom:DescribeOwnAccess", input, place.region).catch(() => UNKNOWN);
  deniedOn.set(arn, answer.DeniedActions);
}

/** Returns false if `readAccessTo` has found the action denied. @type {(arn: string, action: string) => boolean} */
export const mayOn = (arn, action) => !deniedOn.get(arn)?.includes(action);

export const ownAccess = () => own;

/** Returns false if the server has said that all of these actions are denied. @param {string[]} actions */
export const may = (...actions) => actions.some((action) => !own.DeniedActions.includes(action));

/**
 * Returns the permissions that `allow` gave the person on all of a resource or folder.
 * @param {AssetType} type
 * @param {string} name The ARN or alias of a key, or the name or prefix of secrets or parameters.
 */
export function permissionsOn(type, name) {
  const path = type === "parameter" ? name.replace(/^\/?/, "/") : name;
  /** @param {HeldPermission} permission */
  const covers = ({ Type, Name, Pattern }) =>
    Type === type && (Name.endsWith("/*") ? path.startsWith(Name.slice(0, -1)) : [Name, Pattern].includes(path));
  return own.Permissions.filter(covers);
}

/**
 * Returns whether `allow` gave the person this resource, while they may not list its kind.
 * @type {(type: AssetType, name: string) => boolean}
 */
export const isOnlyShared = (type, name) => !may(LIST_ACTIONS[type]) && permissionsOn(type, name).length > 0;
