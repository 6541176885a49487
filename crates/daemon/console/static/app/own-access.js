// What the signed-in person may use. It decides only what the console offers: the server authorizes every call.

import { call } from "../api/client.js";
import { route } from "./router.js";

/** @typedef {{ action: string, arn: string, region: string, resolve: (isAllowed: boolean) => void }} Question */

/** @type {OwnAccess} */
const UNKNOWN = { Permissions: [], OtherRegions: [], DeniedActions: [] };
/** @type {Record<AssetType, string>} */
const LIST_ACTIONS = { key: "kms:ListKeys", secret: "secretsmanager:ListSecrets", parameter: "ssm:DescribeParameters" };
/** The limit of DescribeOwnAccess. */
const CHECKS_PER_CALL = 100;

let own = UNKNOWN;
let generation = 0;
/** The Region and the resources of the current page, and the actions that are denied there or in the account. */
let current = { region: "", arns: /** @type {string[]} */ ([]), denied: new Set() };
/** The pending and the positive answers about other resources. @type {Map<string, Promise<boolean>>} */
const answers = new Map();
/** @type {Question[]} */
const unsent = [];

/**
 * Reads it for the current Region. After a failure everything is offered, and each page reports its own errors.
 * @param {string[]} arns The resources of the page, each of another service.
 */
export async function readOwnAccess(arns) {
  const [mine, { region }] = [++generation, route()];
  const checks = arns.map((Resource) => ({ Resource }));
  const answer = await describe(checks, region);
  if (mine !== generation) return;
  const denied = new Set([answer, ...(answer.Results ?? [])].flatMap(({ DeniedActions }) => DeniedActions));
  [own, current] = [answer, { region, arns, denied }];
  answers.clear();
}

export const ownAccess = () => own;

/**
 * Returns false if all of these actions are denied, in the account or on the resource of the current page.
 * @param {string[]} actions
 */
export const may = (...actions) => actions.some((action) => !current.denied.has(action));

/**
 * Returns undefined for anything but the account (`*`) and the resources of the current page.
 * @type {(action: string, arn: string, region: string) => boolean | undefined}
 */
export const knownAction = (action, arn, region) =>
  region === current.region && ["*", ...current.arns].includes(arn) ? may(action) : undefined;

/**
 * Asks the server. The questions that arise together, as for the rows of a table, share one call.
 * @type {(action: string, arn: string, region: string) => Promise<boolean>}
 */
export function askAction(action, arn, region) {
  const key = `${region} ${action} ${arn}`;
  const earlier = answers.get(key);
  if (earlier) return earlier;
  const { promise, resolve } = /** @type {PromiseWithResolvers<boolean>} */ (Promise.withResolvers());
  answers.set(key, promise);
  promise.then((isAllowed) => isAllowed || answers.delete(key));
  if (unsent.push({ action, arn, region, resolve }) === 1) setTimeout(sendQuestions);
  return promise;
}

function sendQuestions() {
  for (const [region, all] of Map.groupBy(unsent.splice(0), (question) => question.region)) {
    while (all.length > 0) {
      const questions = all.splice(0, CHECKS_PER_CALL);
      const checks = questions.map(({ action, arn }) => ({ Resource: arn, Actions: [action] }));
      describe(checks, region).then(({ Results }) =>
        questions.forEach(({ resolve }, index) => resolve(!Results?.[index].DeniedActions.length)),
      );
    }
  }
}

/** @type {(checks: { Resource: string, Actions?: string[] }[], region: string) => Promise<OwnAccess>} */
const describe = (checks, region) =>
  call("strongroom:DescribeOwnAccess", { Checks: checks.length > 0 ? checks : undefined }, region).catch((error) => ({
    ...UNKNOWN,
    error,
  }));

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
