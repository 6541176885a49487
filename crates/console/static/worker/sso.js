// OpenID Connect's authorization code flow with PKCE (RFC 7636). The verifier and the ID token never leave the worker's
// memory for a tab or for storage.

import { ApiError } from "../api/error.js";
import { claimsOf, personOf } from "./token.js";

/**
 * @typedef {object} Attempt
 * @property {SignInSettings} settings
 * @property {Record<string, any>} metadata OpenID Connect Discovery §3.
 * @property {string} nonce
 * @property {string} verifier
 * @property {number} expires
 * @property {boolean} [isRedeemed]
 * @property {string} [token]
 */

const REDIRECT_URI = `${location.origin}/sso.html`;
const ATTEMPTS_MAX = 16;
const ATTEMPT_MILLISECONDS = 600_000;
const TIMEOUT_MILLISECONDS = 15_000;

/** By `state`. @type {Map<string, Attempt>} */
const attempts = new Map();

/**
 * Returns the URL at which the person authenticates.
 * @param {{ prompt?: string }} parameters Added to the authorization request.
 */
export async function begin(parameters) {
  /** @type {{ signIn?: SignInSettings }} */
  const { signIn: settings } = await (await fetch("/config.json")).json();
  if (!settings) throw failure("The server offers no single sign-on.");
  const metadata = await callProvider(settings.discoveryUrl);
  if (metadata.issuer !== settings.issuer) throw mismatch("issuer");
  const url = new URL(metadata.authorization_endpoint);
  const { origin } = new URL(settings.discoveryUrl);
  if ((url.protocol !== "https:" && url.origin !== origin) || new URL(metadata.token_endpoint).origin !== origin) {
    throw failure(`The provider's token endpoint must be at ${origin}, and its authorization endpoint must use HTTPS.`);
  }
  const [state, nonce, verifier] = [random(), random(), random()];
  const challenge = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(verifier));
  const query = {
    ...parameters,
    response_type: "code",
    client_id: settings.clientId,
    redirect_uri: REDIRECT_URI,
    scope: settings.scope,
    state,
    nonce,
    code_challenge: base64url(new Uint8Array(challenge)),
    code_challenge_method: "S256",
  };
  for (const [name, value] of Object.entries(query)) url.searchParams.set(name, value);
  if (attempts.size >= ATTEMPTS_MAX) attempts.delete([...attempts.keys()][0]);
  attempts.set(state, { settings, metadata, nonce, verifier, expires: Date.now() + ATTEMPT_MILLISECONDS });
  return url.href;
}

/**
 * Exchanges the code in the provider's redirect for an ID token.
 * @param {string} query
 * @returns {Promise<RoleOffer>}
 */
export async function redeem(query) {
  const response = new URLSearchParams(query);
  const id = response.get("state") ?? "";
  const attempt = find(id);
  if (attempt.isRedeemed) throw mismatch("state");
  attempt.isRedeemed = true;
  const { settings, metadata } = attempt;
  // RFC 9207 §2.4.
  const hasIssuer = response.has("iss") || metadata.authorization_response_iss_parameter_supported;
  if (hasIssuer && response.get("iss") !== settings.issuer) throw mismatch("issuer");
  const code = response.get("code");
  if (!code) throw refusal(Object.fromEntries(response));
  const { id_token: token } = await callProvider(metadata.token_endpoint, {
    grant_type: "authorization_code",
    code,
    client_id: settings.clientId,
    redirect_uri: REDIRECT_URI,
    code_verifier: attempt.verifier,
  });
  if (!token) throw failure("The provider returned no ID token.");
  // OpenID Connect Core §3.1.3.7.
  const claims = claimsOf(token);
  if (claims.iss !== settings.issuer) throw mismatch("issuer");
  if (![claims.aud].flat().includes(settings.clientId)) throw mismatch("audience");
  if (claims.nonce !== attempt.nonce) throw mismatch("nonce");
  const memberships = [claims[settings.groupsClaim]].flat();
  const roles = settings.roles.filter(({ groups }) => groups?.some((group) => memberships.includes(group)) ?? true);
  const person = personOf(claims);
  if (roles.length === 0) throw failure(`No role is offered to the groups of ${person}. Ask an administrator.`);
  attempt.token = token;
  return { id, person, roles: roles.map(({ arn }) => arn) };
}

/** @param {string} id From a `RoleOffer`. */
export function tokenOf(id) {
  const { token } = find(id);
  if (!token) throw mismatch("state");
  return token;
}

export function cancelAll() {
  attempts.clear();
}

/** @param {string} state */
function find(state) {
  const attempt = attempts.get(state);
  if (attempt && Date.now() < attempt.expires) return attempt;
  throw failure(
    "This sign-in has an unknown state: it expired, was cancelled, or did not start in this browser. " +
      "The console must stay open in another tab while you sign in.",
  );
}

/**
 * @param {string} url
 * @param {Record<string, string>} [form] Makes the request a POST.
 * @returns {Promise<Record<string, any>>}
 */
async function callProvider(url, form) {
  const response = await fetch(url, {
    ...(form && { method: "POST", body: new URLSearchParams(form) }),
    signal: AbortSignal.timeout(TIMEOUT_MILLISECONDS),
    cache: "no-store",
    credentials: "omit",
    redirect: "error",
  }).catch(() => undefined);
  const body = await response?.json().catch(() => undefined);
  if (response?.ok && body) return body;
  if (body?.error) throw refusal(body);
  const outcome = response ? `sent no usable response (HTTP status ${response.status})` : "did not respond";
  throw new ApiError({ code: "ProviderUnreachable", message: `${new URL(url).origin} ${outcome}.` });
}

/** @param {string} message */
function failure(message) {
  return new ApiError({ code: "SignInFailed", message });
}

/** @param {string} what */
function mismatch(what) {
  return failure(`The provider's response has the wrong ${what}.`);
}

/** @param {Record<string, unknown>} response RFC 6749 §4.1.2.1 and §5.2. */
function refusal({ error, error_description: description }) {
  return failure(`The provider refused: ${description ?? error ?? "it returned no code"}`);
}

function random() {
  return base64url(crypto.getRandomValues(new Uint8Array(32)));
}

/** @param {Uint8Array} bytes */
function base64url(bytes) {
  return btoa(String.fromCharCode(...bytes))
    .replaceAll("+", "-")
    .replaceAll("/", "_")
    .replaceAll("=", "");
}
