// Obtains credentials from an access key, a role or an OpenID Connect token.

import { ApiError, isDenied } from "../api/error.js";
import { send } from "./request.js";
import { SESSION_SECONDS, importCredentials } from "./sigv4.js";
import { claimsOf, subjectName } from "./token.js";

/**
 * @typedef {object} SignedIn
 * @property {import("./sigv4.js").Credentials} credentials
 * @property {string} arn
 * @property {string} owner Identifies the person. An ARN does not, because two people can have the same session name.
 * @property {string} [roleArn]
 */

/**
 * Verifies an access key. With an MFA code, it exchanges the key for temporary credentials and discards the secret.
 * @param {Extract<WorkerRequest, { type: "signIn" }>} request
 * @returns {Promise<SignedIn>}
 */
export async function withAccessKey(request) {
  const credentials = await importCredentials(request.accessKeyId, request.secretAccessKey, request.sessionToken);
  const { Arn: arn, UserId: owner } = await send(credentials, request.region, "sts:GetCallerIdentity", {});
  if (!request.mfaCode) return { credentials, arn, owner };
  const input = { DurationSeconds: SESSION_SECONDS, ...(await mfaParameters(credentials, request)) };
  return {
    credentials: await temporary(await send(credentials, request.region, "sts:GetSessionToken", input)),
    arn,
    owner,
  };
}

/**
 * @param {{ roleArn: string, token: string, region: string, name?: string, seconds?: number }} request
 * @returns {Promise<SignedIn>}
 */
export async function withToken({
  roleArn,
  token,
  region,
  name = subjectName(claimsOf(token)),
  seconds = SESSION_SECONDS,
}) {
  const input = { RoleArn: roleArn, RoleSessionName: name, WebIdentityToken: token, DurationSeconds: seconds };
  const response = await send(undefined, region, "sts:AssumeRoleWithWebIdentity", input);
  const owner = `${response.Provider} ${response.SubjectFromWebIdentityToken}`;
  return { credentials: await temporary(response, seconds), arn: response.AssumedRoleUser.Arn, owner, roleArn };
}

/**
 * Assumes a role. The session is named after the source identity, so that the audit log shows who acted.
 * @param {SignedIn} source
 * @param {{ roleArn: string, region: string } & Mfa} request
 * @returns {Promise<SignedIn>}
 */
export async function withRole({ credentials, arn, owner }, request) {
  const name = (arn.split(/[:/]/).at(-1) ?? "").padEnd(2, "-");
  const mfa = request.mfaCode ? await mfaParameters(credentials, request) : {};
  const response = await send(credentials, request.region, "sts:AssumeRole", {
    RoleArn: request.roleArn,
    RoleSessionName: name,
    ...mfa,
  });
  return { credentials: await temporary(response), arn: response.AssumedRoleUser.Arn, owner, roleArn: request.roleArn };
}

/** @param {{ Credentials: { AccessKeyId: string, SecretAccessKey: string, SessionToken: string } }} response */
function temporary({ Credentials }, seconds = SESSION_SECONDS) {
  return importCredentials(Credentials.AccessKeyId, Credentials.SecretAccessKey, Credentials.SessionToken, seconds);
}

/**
 * @param {import("./sigv4.js").Credentials} credentials
 * @param {{ region: string } & Mfa} request
 */
async function mfaParameters(credentials, { region, mfaCode, mfaDevice }) {
  return { TokenCode: mfaCode, SerialNumber: mfaDevice || (await onlyDevice(credentials, region)) };
}

/**
 * Returns the caller's MFA device. It does not guess among several, because wrong codes lock a device.
 * @param {import("./sigv4.js").Credentials} credentials
 * @param {string} region
 */
async function onlyDevice(credentials, region) {
  /** @param {string} message */
  const required = (message) => new ApiError({ code: "MfaDeviceRequired", message });
  /** @type {Responses["iam:ListMFADevices"]} */
  const { MFADevices } = await send(credentials, region, "iam:ListMFADevices", {}).catch((error) => {
    throw isDenied(error)
      ? required("You are not allowed to list your MFA devices. Enter the ARN of your device.")
      : error;
  });
  const serials = MFADevices.map((device) => device.SerialNumber);
  if (serials.length === 0) throw required("You have no MFA device. Leave the MFA code empty.");
  if (serials.length > 1) throw required(`Enter the ARN of one of your MFA devices: ${serials.join(", ")}`);
  return serials[0];
}
