// The session that all tabs share. It exists only in this worker's memory, for at most an hour.

import { ApiError, hasCode } from "../api/error.js";
import { kindOf } from "../api/operations.js";
import { SESSION_SECONDS, withRole } from "./identity.js";
import { send } from "./request.js";

/** @typedef {import("./identity.js").SignedIn} SignedIn */

const tabs = new BroadcastChannel("session");

/** @type {{ source: SignedIn, role?: SignedIn, interruptedRole?: string, expires: number } | undefined} */
let active;
/** @type {{ reason: SessionState["ended"], sourceArn: string, roleArn?: string } | undefined} */
let previous;
let timer = 0;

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
    session: { arn, account, partition, expires, name: nameOf(arn), sourceName: role && nameOf(source.arn) },
  };
}

/**
 * Starts a session. If the same identity's last session expired in a role, it assumes that role again.
 * @param {SignedIn} source
 * @param {string} region
 */
export async function begin(source, region) {
  const roleArn = previous?.sourceArn === source.arn ? previous.roleArn : undefined;
  const request = roleArn && { roleArn, region, mfaCode: "", mfaDevice: "" };
  const role = request ? await withRole(source, request).catch(() => undefined) : undefined;
  active = { source, role, interruptedRole: role ? undefined : roleArn, expires: Date.now() + SESSION_SECONDS * 1000 };
  previous = undefined;
  clearTimeout(timer);
  timer = setTimeout(() => end("expired"), SESSION_SECONDS * 1000);
  publish();
}

/** @param {SessionState["ended"]} [reason] Absent if the user signs out. */
export function end(reason) {
  previous = reason &&
    active && { reason, sourceArn: active.source.arn, roleArn: active.role?.roleArn ?? active.interruptedRole };
  active = undefined;
  clearTimeout(timer);
  publish();
}

/** @param {Extract<WorkerRequest, { type: "switchRole" }>} request */
export async function switchRole(request) {
  const session = requireSession();
  session.role = await withRole(session.source, request);
  session.interruptedRole = undefined;
  publish();
}

export function leaveRole() {
  Object.assign(requireSession(), { role: undefined, interruptedRole: undefined });
  publish();
}

/** @param {Extract<WorkerRequest, { type: "call" }>} request */
export async function call({ operation, input, region }) {
  if (typeof operation !== "string" || !kindOf(operation)) {
    throw new ApiError({ code: "OperationNotAllowed", message: `The console does not call ${operation}.` });
  }
  const session = requireSession();
  try {
    return await send((session.role ?? session.source).credentials, region, operation, input);
  } catch (error) {
    if (session === active && hasCode(error, /^ExpiredToken/)) end("expired");
    // IAM and the access explanations reject valid temporary credentials that lack MFA. IAM does so with another code,
    // InvalidClientTokenId, so only the explanations need an exception.
    const isRevoked =
      hasCode(error, /^(UnrecognizedClient|InvalidAccessKeyId)/) && !operation.startsWith("strongroom:");
    if (session === active && isRevoked) end("revoked");
    throw error;
  }
}

function requireSession() {
  if (!state().session || !active) throw new ApiError({ code: "ExpiredToken", message: "The request was not sent." });
  return active;
}

function publish() {
  tabs.postMessage(state());
}

/** @param {string} arn */
function nameOf(arn) {
  const parts = arn.split(":")[5].split("/");
  if (parts[0] === "root") return "Root user";
  return parts[0] === "assumed-role" ? parts[1] : parts[parts.length - 1];
}
