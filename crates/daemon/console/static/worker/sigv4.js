// Signature Version 4 with WebCrypto. Secrets are held only as keys that cannot be exported, each valid for one date.

import { notSent } from "../api/error.js";

/**
 * @typedef {object} Credentials
 * @property {string} accessKeyId
 * @property {string} sessionToken Empty for a long-term access key.
 * @property {Map<string, CryptoKey>} dateKeys The first step of the key derivation, by date.
 * @property {number} expires In milliseconds since the epoch, by the browser's clock.
 */

/**
 * @typedef {object} HttpRequest
 * @property {"GET" | "POST"} method
 * @property {string} path URI-encoded.
 * @property {string} query In canonical form.
 * @property {Record<string, string>} headers With lower-case names.
 * @property {string} body
 */

export const SESSION_SECONDS = 3600;
/** Allows for a clock that is corrected during the session. */
const MARGIN_SECONDS = 900;
const encoder = new TextEncoder();

/**
 * Derives keys for the dates of one session, and discards the secret.
 * @param {string} accessKeyId
 * @param {string} secretAccessKey
 * @param {string} sessionToken
 * @param {number} lifetime In seconds. The longest session, 12 hours, touches at most two dates.
 * @returns {Promise<Credentials>}
 */
export async function importCredentials(accessKeyId, secretAccessKey, sessionToken, lifetime = SESSION_SECONDS) {
  const secret = await importKey(encoder.encode(`AWS4${secretAccessKey}`));
  const dateKeys = new Map();
  for (const seconds of [-MARGIN_SECONDS, lifetime + MARGIN_SECONDS]) {
    const date = timestampOf(Date.now() + seconds * 1000).slice(0, 8);
    dateKeys.set(date, await importKey(await hmac(secret, date)));
  }
  return { accessKeyId, sessionToken, dateKeys, expires: Date.now() + lifetime * 1000 };
}

/**
 * Returns the headers of `request` together with its signature.
 * @param {Credentials} credentials
 * @param {string} region
 * @param {string} service
 * @param {HttpRequest} request
 */
export async function sign(credentials, region, service, request) {
  const timestamp = timestampOf(Date.now());
  const scope = `${timestamp.slice(0, 8)}/${region}/${service}/aws4_request`;
  const bodyHash = await sha256(request.body);
  /** @type {Record<string, string>} */
  const headers = { ...request.headers, "x-amz-date": timestamp };
  if (credentials.sessionToken) headers["x-amz-security-token"] = credentials.sessionToken;
  if (service === "s3") headers["x-amz-content-sha256"] = bodyHash;

  const names = ["host", ...Object.keys(headers)].sort();
  const lines = names.map((name) => `${name}:${headers[name] ?? location.host}\n`).join("");
  const canonical = [request.method, request.path, request.query, lines, names.join(";"), bodyHash].join("\n");
  const text = ["AWS4-HMAC-SHA256", timestamp, scope, await sha256(canonical)].join("\n");
  const signature = hex(await hmac(await signingKey(credentials, scope), text));
  const credential = `${credentials.accessKeyId}/${scope}`;
  const authorization = `AWS4-HMAC-SHA256 Credential=${credential}, SignedHeaders=${names.join(";")}, Signature=${signature}`;
  return { ...headers, authorization };
}

/**
 * Encodes every character that RFC 3986 does not list as unreserved.
 * @param {string} text
 */
export function uriEncode(text) {
  return encodeURIComponent(text).replace(/[!'()*]/g, (mark) => `%${mark.charCodeAt(0).toString(16).toUpperCase()}`);
}

/**
 * @param {Credentials} credentials
 * @param {string} scope
 */
async function signingKey({ dateKeys }, scope) {
  const [date, ...parts] = scope.split("/");
  let key = dateKeys.get(date);
  if (!key) throw notSent();
  for (const part of parts) key = await importKey(await hmac(key, part));
  return key;
}

/** @param {number} milliseconds */
function timestampOf(milliseconds) {
  return new Date(milliseconds).toISOString().replace(/[-:]|\.\d+/g, "");
}

/**
 * Imports an HMAC key and zeroes `bytes`.
 * @param {Uint8Array<ArrayBuffer>} bytes
 */
async function importKey(bytes) {
  const key = await crypto.subtle.importKey("raw", bytes, { name: "HMAC", hash: "SHA-256" }, false, ["sign"]);
  bytes.fill(0);
  return key;
}

/**
 * @param {CryptoKey} key
 * @param {string} text
 */
async function hmac(key, text) {
  return new Uint8Array(await crypto.subtle.sign("HMAC", key, encoder.encode(text)));
}

/** @param {string} text */
async function sha256(text) {
  return hex(new Uint8Array(await crypto.subtle.digest("SHA-256", encoder.encode(text))));
}

/** @param {Uint8Array} bytes */
function hex(bytes) {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}
