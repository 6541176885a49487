// The console offers only the pages and buttons that work, and sends no read that is known to be denied. Links and
// reads pass through here by themselves. A view tests `may` before it shows a button for the resource of its page.

import { localArn, parseArn } from "../api/arn.js";
import { ApiError } from "../api/error.js";
import { kindOf } from "../api/operations.js";
import { session } from "../api/worker.js";
import { askAction, knownAction, readOwnAccess } from "./own-access.js";
import { route } from "./router.js";
import { resolve } from "./routes.js";

/** @type {(service: string, resource: string) => string} */
const globalArn = (service, resource) => `arn:${session().partition}:${service}::${session().account}:${resource}`;

/** The ARN of each kind of resource, by its section. @type {Record<string, (name: string, region: string) => string>} */
const ARNS = {
  alarms: (name, region) => localArn("cloudwatch", `alarm:${name}`, region),
  authorities: (id, region) => localArn("acm-pca", `certificate-authority/${id}`, region),
  buckets: (name) => `arn:${session().partition}:s3:::${name}`,
  clusters: (id, region) => localArn("cloudhsm", `cluster/${id}`, region),
  dashboards: (name) => globalArn("cloudwatch", `dashboard/${name}`),
  devices: (name) => globalArn("iam", `mfa/${name}`),
  groups: (name) => globalArn("iam", `group/${name}`),
  keys: (id, region) => localArn("kms", id.startsWith("alias/") ? id : `key/${id}`, region),
  "kmip-spaces": (name, region) => localArn("kmip", `object/${name}/*`, region),
  parameters: (name, region) => localArn("ssm", `parameter/${name.replace(/^\//, "")}`, region),
  policies: (name) => globalArn("iam", `policy/${name}`),
  roles: (name) => globalArn("iam", `role/${name}`),
  secrets: (name, region) => localArn("secretsmanager", `secret:${name}`, region),
  users: (name) => globalArn("iam", `user/${name}`),
};

/** The members with which a read names its resource, and the section of each. */
const RESOURCE_MEMBERS = {
  AlarmName: "alarms",
  AlarmNames: "alarms",
  Bucket: "buckets",
  CertificateAuthorityArn: "authorities",
  ClusterId: "clusters",
  DashboardName: "dashboards",
  GroupName: "groups",
  KeyId: "keys",
  Name: "parameters",
  PolicyArn: "policies",
  ResourceId: "parameters",
  RoleName: "roles",
  SecretId: "secrets",
  Space: "kmip-spaces",
  UserName: "users",
};

/** The reads whose action has another name. @type {Partial<Record<Operation, string>>} */
const ACTIONS = {
  "kmip:ListSpaces": "kmip:ListObjects",
  "s3:GetBucketEncryption": "s3:GetEncryptionConfiguration",
  "s3:GetPublicAccessBlock": "s3:GetBucketPublicAccessBlock",
  "s3:ListBuckets": "s3:ListAllMyBuckets",
  "strongroom:GetKeyReport": "kms:ListKeys",
  "strongroom:ListIdentityProviders": "iam:ListOpenIDConnectProviders",
  "strongroom:ListKeyDependents": "kms:DescribeKey",
  "strongroom:SearchEvents": "cloudtrail:LookupEvents",
  "strongroom:SearchKeys": "kms:ListKeys",
};
/** Owners and auditors can make the other calls of this service without their actions. */
const NEEDS_ITS_ACTION = /^(?!strongroom:)|:(DescribeHealth|List(ApprovalRequests|HsmKeys|IssuedCertificates))$/;
/** An attempt to use a value or a key belongs in the audit log, even if it fails. */
const USES = /:(GetSecretValue|GetParameter|Encrypt|Sign)$/;

let isPageOffered = true;

/**
 * @param {string} section Such as `keys`.
 * @param {string} name An ARN is returned unchanged. A name that ends with `*` stands for those yet to be created.
 */
export function arnOf(section, name, region = route().region) {
  return parseArn(name) ? name : ARNS[section](name, region);
}

/** Learns with one call what the person may do in the account, and with the resource of the current page. */
export async function readPageAccess() {
  await readOwnAccess(subjectsOf(route()));
  isPageOffered = opens(location.hash) !== false;
}

/**
 * Returns whether the person may open an address. The answer is immediate unless the server must be asked.
 * @param {string} address
 */
export function opens(address) {
  const target = route(address);
  const [{ needs }, [arn = "*"]] = [resolve(target), subjectsOf(target)];
  if (!address.startsWith("#") || !needs) return true;
  const known = needs.map((action) => knownAction(action, arn, target.region));
  if (!known.includes(undefined)) return known.includes(true);
  return Promise.all(needs.map((action) => allows(action, arn, target.region))).then((all) => all.includes(true));
}

/** @type {(action: string, arn: string, region?: string) => Promise<boolean>} */
export const allows = async (action, arn, region = route().region) =>
  knownAction(action, arn, region) ?? askAction(action, arn, region);

/**
 * Hides a button unless the person has `action` on all of `arns`, which need not be resources of the page.
 * @param {HTMLElement} element
 * @param {string} action
 * @param {string[]} arns
 */
export function ifAllowed(element, action, ...arns) {
  const answer = Promise.all(arns.map((arn) => allows(action, arn))).then((all) => !all.includes(false));
  return shownIf(element, answer);
}

/**
 * @param {HTMLElement} element
 * @param {boolean | Promise<boolean>} answer
 */
export function shownIf(element, answer) {
  element.hidden = true;
  return whenAnswered(element, answer, (isOffered) => (element.hidden = !isOffered));
}

/**
 * @param {HTMLElement} element Is marked as busy until the answer arrives.
 * @param {boolean | Promise<boolean>} answer
 * @param {(isOffered: boolean) => unknown} apply
 */
export function whenAnswered(element, answer, apply) {
  if (typeof answer === "boolean") apply(answer);
  else {
    element.ariaBusy = "true";
    answer.then(apply).then(() => (element.ariaBusy = null));
  }
  return element;
}

/**
 * Fails a read as the server would, without sending it. A page that is not offered was opened by its address. That is
 * an attempt, so its calls are sent, and the server records them and says whether the resource exists.
 * @param {Operation} operation
 * @param {Record<string, any>} input
 * @param {string} region
 * @throws {ApiError}
 */
export async function refuseDeniedRead(operation, input, region) {
  const action = ACTIONS[operation] ?? operation;
  if (!isPageOffered || kindOf(operation) !== "read" || USES.test(operation) || !NEEDS_ITS_ACTION.test(action)) return;
  const [member, section] = Object.entries(RESOURCE_MEMBERS).find(([name]) => input[name]) ?? [];
  const arn = member && section ? arnOf(section, [input[member]].flat()[0], region) : "*";
  // A denial is confirmed each time, so that Retry works once the permission has been given.
  if (knownAction(action, arn, region) || (await askAction(action, arn, region))) return;
  const message = `User: ${session().arn} is not authorized to perform: ${action}`;
  throw new ApiError({ code: "AccessDenied", message, operation });
}

/**
 * Returns the ARN of a page's resource. A list or a folder stands for the resources that could be created in it.
 * @param {ReturnType<typeof route>} target
 */
function subjectsOf({ path: [name = "", id], query, region }) {
  const section = name === "shared" ? `${query.get("type") ?? "secret"}s` : name;
  if (!Object.hasOwn(ARNS, section)) return [];
  if (id) return [arnOf(section, id, region)];
  const sections = ["secrets", "parameters"].includes(section) ? [section, "secrets", "parameters"] : [section];
  const folder = (query.get("folder") ?? "").replace(/[^/]$/, "$&/");
  return [...new Set(sections)].map((each) => arnOf(each, `${folder}*`, region));
}
