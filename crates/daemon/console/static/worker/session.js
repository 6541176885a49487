// The session that all tabs share. It is saved so that it outlives this worker.

import { ApiError, hasCode, isDenied, notSent } from "../api/error.js";
import { kindOf } from "../api/operations.js";
import { withRole, withToken } from "./identity.js";
import { send } from "./request.js";
import * as sso from "./sso.js";
import { load, save } from "./storage.js";

/** @typedef {import("./identity.js").SignedIn} SignedIn */

const RENEWAL_MILLISECONDS = 60_000;
const tabs = new BroadcastChannel("session");

/** @type {{ source: SignedIn, role?: SignedIn, interruptedRole?: string, expires: number } | undefined} */
let active;
/**
 * @type {{ reason: SessionState["ended"], owner: string, sourceArn: string, sourceRoleArn?: string, roleArn?: string }
 *   | undefined}
 */
let previous;
let timer = 0;
/** Counts sign-ins and sign-outs, each of which cancels the sign-ins that are under way. */
let generation = 0;
/** Lasts until the next single sign-on, because no other sign-in replaces the provider's own session. */
let hasSignedOut = false;

/** Continues the session of an earlier worker. */
export async function restore() {
  const saved = await load().catch(() => undefined);
  active = saved?.active;
  hasSignedOut = saved?.hasSignedOut ?? false;
  scheduleExpiry();
}

/**
 * After a sign-out, the provider's own session must not sign the next person in as the last one.
 * @param {boolean} isRetry Lets a person who was refused use another account.
 */
export async function beginSso(isRetry) {
  const started = generation;
  const url = await sso.begin(hasSignedOut || isRetry);
  requireGeneration(started);
  return url;
}

/**
 * @param {string} query
 * @returns {Promise<RoleOffer>}
 */
export async function redeemSso(query) {
  return { ...(await sso.redeem(query)), previousRole: previous?.sourceRoleArn };
}

/** @param {Extract<WorkerRequest, { type: "finishSso" }>} request */
export function finishSso({ id, roleArn, region }) {
  return begin(withToken({ roleArn, region, ...sso.termsOf(id, roleArn) }), region, { isSso: true });
}

/** @returns {SessionState} */
export function state() {
  // Timers do not run while the computer sleeps.
  if (active && Date.now() >= active.expires) end("expired");
  if (!active) return { ended: previous?.reason };
  const { source, role, interruptedRole, expires } = active;
  const { arn } = role ?? source;
  const [, partition, , , account] = arn.split(":");
  return {
    interruptedRole,
    session: {
      arn,
      owner: source.owner,
      account,
      partition,
      expires,
      name: nameOf(arn),
      sourceName: role && nameOf(source.arn),
    },
  };
}

/**
 * Starts a session. If the same identity's last session expired in a role, it assumes that role again.
 * @param {Promise<SignedIn>} signingIn
 * @param {string} region
 */
export async function begin(signingIn, region, { isSso = false } = {}) {
  const started = generation;
  const source = await signingIn;
  const roleArn = previous?.owner === source.owner && previous.sourceArn === source.arn ? previous.roleArn : undefined;
  const request = roleArn && { roleArn, region, mfaCode: "", mfaDevice: "" };
  const role = request ? await withRole(source, request).catch(() => undefined) : undefined;
  requireGeneration(started);
  cancelSignIns();
  active = { source, role, interruptedRole: role ? undefined : roleArn, expires: source.credentials.expires };
  previous = undefined;
  if (isSso) hasSignedOut = false;
  scheduleExpiry();
  await publish();
}

export function signOut() {
  cancelSignIns();
  active = previous = undefined;
  hasSignedOut = true;
  return publish();
}

/** @param {Extract<WorkerRequest, { type: "switchRole" }>} request */
export async function switchRole(request) {
  const session = requireSession();
  session.role = await withRole(session.source, request);
  session.interruptedRole = undefined;
  await publish();
}

export function leaveRole() {
  Object.assign(requireSession(), { role: undefined, interruptedRole: undefined });
  return publish();
}

/**
 * @param {Extract<WorkerRequest, { type: "call" }>} request
 * @param {string | undefined} owner A tab may not have heard yet that another person has signed in.
 */
export async function call({ operation, input, region }, owner) {
  if (typeof operation !== "string" || !kindOf(operation)) {
    throw new ApiError({ code: "OperationNotAllowed", message: `The console does not call ${operation}.` });
  }
  const session = requireSession();
  if (owner !== session.source.owner) throw notSent();
  await renewRole(session, region);
  const { credentials } = session.role ?? session.source;
  try {
    return await send(credentials, region, operation, input);
  } catch (error) {
    if (session === active && hasCode(error, /^ExpiredToken/)) end("expired");
    // IAM and Strongroom's own API also reject valid temporary credentials that lack MFA, but STS does not.
    const confirmed =
      /^(iam|strongroom):/.test(operation) && isUnknown(error)
        ? await send(credentials, region, "sts:GetCallerIdentity", {}).catch((refusal) => refusal)
        : error;
    if (session === active && isUnknown(confirmed)) end("revoked");
    throw error;
  }
}

/** @param {unknown} error */
const isUnknown = (error) => hasCode(error, /^(UnrecognizedClient|InvalidAccessKeyId|InvalidClientTokenId)/);

/**
 * A switched role lasts an hour, which a single sign-on can outlast.
 * @param {NonNullable<typeof active>} session
 * @param {string} region
 */
async function renewRole(session, region) {
  const { role, source, expires } = session;
  const isDue = role && role.credentials.expires < Math.min(expires, Date.now() + RENEWAL_MILLISECONDS);
  if (!isDue || !role.roleArn) return;
  const request = { roleArn: role.roleArn, region, mfaCode: "", mfaDevice: "" };
  const renewed = await withRole(source, request).catch((error) => {
    if (!isDenied(error)) throw error;
    return undefined;
  });
  if (session !== active || session.role?.roleArn !== role.roleArn) throw notSent();
  session.role = renewed;
  if (renewed) return save({ active, hasSignedOut });
  session.interruptedRole = role.roleArn;
  await publish();
  throw notSent();
}

function requireSession() {
  if (!state().session || !active) throw notSent();
  return active;
}

/** @param {SessionState["ended"]} reason */
function end(reason) {
  if (!active) return;
  const { source, role, interruptedRole } = active;
  const roleArn = role?.roleArn ?? interruptedRole;
  previous = { reason, owner: source.owner, sourceArn: source.arn, sourceRoleArn: source.roleArn, roleArn };
  active = undefined;
  publish();
}

function scheduleExpiry() {
  clearTimeout(timer);
  if (active) timer = setTimeout(() => end("expired"), active.expires - Date.now());
}

/** @param {number} started */
function requireGeneration(started) {
  if (started !== generation) throw new ApiError({ code: "SignInFailed", message: "Another tab signed in or out." });
}

function cancelSignIns() {
  generation++;
  sso.cancelAll();
}

/** Saves the state before the tabs show it, so that a reload cannot bring back an earlier one. */
async function publish() {
  try {
    await save({ active, hasSignedOut });
  } finally {
    tabs.postMessage(state());
  }
}

/** @param {string} arn */
function nameOf(arn) {
  const parts = arn.split(":")[5].split("/");
  if (parts[0] === "root") return "Root user";
  return parts[0] === "assumed-role" ? parts[1] : parts[parts.length - 1];
}
