// Follows the steps of the sign-in that the server runs. The verifier and the ID token never leave the worker's memory
// for a tab or for storage.

import { ApiError } from "../api/error.js";

/**
 * @typedef {object} Attempt
 * @property {string} verifier
 * @property {number} expires
 * @property {boolean} [isRedeemed]
 * @property {Offer} [offer]
 */

/**
 * @typedef {object} Offer
 * @property {string} token
 * @property {string} person
 * @property {string} sessionName
 * @property {{ arn: string, seconds: number, isOffered: boolean }[]} roles
 * @property {string | null} refusal
 */

const ENDPOINT = "/.well-known/strongroom/sign-in";
const REDIRECT_URI = `${location.origin}/sso.html`;
const ATTEMPTS_MAX = 16;
const ATTEMPT_MILLISECONDS = 600_000;
const SERVER_MILLISECONDS = 45_000;
const PROVIDER_MILLISECONDS = 15_000;
const RELAYS_MAX = 2;
/** The server needs no access or refresh token. */
const RELAYED_MEMBER = /^(issuer|authorization_.*|token_endpoint|id_token|error|error_description)$/;

/** By `state`. @type {Map<string, Attempt>} */
const attempts = new Map();

/**
 * Returns the URL at which the person authenticates.
 * @param {boolean} reauthenticate Asks the provider not to reuse its own session.
 * @returns {Promise<string>}
 */
export async function begin(reauthenticate) {
  const { url, state, verifier } = await run({ reauthenticate });
  if (attempts.size >= ATTEMPTS_MAX) attempts.delete([...attempts.keys()][0]);
  attempts.set(state, { verifier, expires: Date.now() + ATTEMPT_MILLISECONDS });
  return url;
}

/**
 * Exchanges the code in the provider's redirect for an ID token.
 * @param {string} query
 * @returns {Promise<RoleOffer>}
 */
export async function redeem(query) {
  const parameters = new URLSearchParams(query);
  const id = parameters.get("state") ?? "";
  const attempt = find(id);
  if (attempt.isRedeemed) throw failure("the state of this sign-in was already used");
  attempt.isRedeemed = true;
  /** @type {Offer} */
  const offer = await run({ redirect: { query: parameters.toString(), verifier: attempt.verifier } });
  if (offer.refusal) throw failure(offer.refusal);
  attempt.offer = offer;
  return { id, person: offer.person, roles: offer.roles.filter((role) => role.isOffered).map(({ arn }) => arn) };
}

/**
 * Returns what AssumeRoleWithWebIdentity needs.
 * @param {string} id From a `RoleOffer`.
 * @param {string} roleArn
 */
export function termsOf(id, roleArn) {
  const { offer } = find(id);
  const role = offer?.roles.find(({ arn }) => arn === roleArn);
  if (!offer || !role) throw failure("this sign-in does not offer the role");
  return { token: offer.token, name: offer.sessionName, seconds: role.seconds };
}

export function cancelAll() {
  attempts.clear();
}

/** @param {string} state */
function find(state) {
  const attempt = attempts.get(state);
  if (attempt && Date.now() < attempt.expires) return attempt;
  throw failure(
    "this sign-in has an unknown state: it expired, was cancelled, or did not start in this browser. " +
      "The console must stay open in another tab while you sign in",
  );
}

/**
 * Sends a step to the server, and calls the provider if the server cannot.
 * @param {object} fields
 * @returns {Promise<any>}
 */
async function run(fields) {
  /** @type {object[]} */
  const relayed = [];
  while (relayed.length <= RELAYS_MAX) {
    const step = JSON.stringify({ ...fields, redirectUri: REDIRECT_URI, relayed });
    const reply = await call(ENDPOINT, { step }, SERVER_MILLISECONDS, "NetworkError");
    if (reply.type === "visit" || reply.type === "assume") return reply;
    if (reply.type !== "relay") throw failure(reply.message ?? "the server refused the request");
    const response = await call(reply.url, reply.form, PROVIDER_MILLISECONDS, "ProviderUnreachable");
    relayed.push(Object.fromEntries(Object.entries(response).filter(([name]) => RELAYED_MEMBER.test(name))));
  }
  throw failure("the server asked for too many requests to the provider");
}

/**
 * @param {string} url
 * @param {Record<string, string> | string | null} form Makes the request a POST.
 * @param {number} milliseconds
 * @param {string} code The error if no JSON arrives.
 * @returns {Promise<Record<string, any>>}
 */
async function call(url, form, milliseconds, code) {
  const response = await fetch(url, {
    ...(form && { method: "POST", body: new URLSearchParams(form) }),
    signal: AbortSignal.timeout(milliseconds),
    cache: "no-store",
    redirect: "error",
  }).catch(() => undefined);
  const body = await response?.json().catch(() => undefined);
  if (body) return body;
  const outcome = response ? `sent no usable response (HTTP status ${response.status})` : "did not respond";
  throw new ApiError({ code, message: `${new URL(url, location.origin).origin} ${outcome}.` });
}

/** @param {string} cause In the server's form, without a capital or a full stop. */
function failure(cause) {
  const message = `${cause.charAt(0).toUpperCase()}${cause.slice(1).replace(/\.$/, "")}.`;
  return new ApiError({ code: "SignInFailed", message });
}
