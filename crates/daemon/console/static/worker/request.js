// Sends one request to the console's own origin. It never retries.

import { ApiError } from "../api/error.js";
import { kindOf } from "../api/operations.js";
import { SERVICES, decodeError } from "./protocols.js";
import { sign } from "./sigv4.js";

const TIMEOUT_MILLISECONDS = 60_000;

/**
 * @param {import("./sigv4.js").Credentials | undefined} credentials Undefined sends the request unsigned.
 * @param {string} region
 * @param {string} operation Such as "kms:DescribeKey".
 * @param {object} input
 * @throws {ApiError}
 */
export async function send(credentials, region, operation, input) {
  const [prefix, action] = operation.split(":");
  const service = SERVICES[prefix];
  const request = service.encode(action, input);
  // Browsers resend a request if its connection closes before the response. The server rejects a repeated token.
  if (kindOf(operation) === "change") request.headers["x-strongroom-request-token"] = crypto.randomUUID();
  if (credentials) request.headers = await sign(credentials, region, service.signingName ?? prefix, request);
  const { response, body } = await exchange(request).catch(() => {
    throw new ApiError({ code: "NetworkError", message: "The server did not respond.", operation });
  });
  const isUncopied = response.headers.has("x-strongroom-uncopied");
  if (!response.ok) throw new ApiError({ ...errorDetails(response, body), operation, isUncopied });
  const result = service.decode(action, body);
  return isUncopied ? { ...result, isUncopied } : result;
}

/** Returns the server's time in milliseconds, rounded down to seconds. */
export async function readServerTime() {
  /** @type {import("./sigv4.js").HttpRequest} */
  const request = { method: "GET", path: "/config.json", query: "", headers: {}, body: "" };
  const answer = await exchange(request).catch(() => undefined);
  const time = Date.parse(answer?.response.headers.get("date") ?? "");
  if (Number.isNaN(time)) throw new ApiError({ code: "NetworkError", message: "The server did not report its time." });
  return time;
}

/** @param {import("./sigv4.js").HttpRequest} request */
async function exchange({ method, path, query, headers, body }) {
  const signal = AbortSignal.timeout(TIMEOUT_MILLISECONDS);
  const url = query ? `${path}?${query}` : path;
  const response = await fetch(url, {
    method,
    headers,
    body: body || null,
    signal,
    cache: "no-store",
    redirect: "error",
  });
  return { response, body: await response.text() };
}

/**
 * @param {Response} response
 * @param {string} body
 * @returns {ErrorDetails}
 */
function errorDetails({ status, headers }, body) {
  const { code, message } = decodeError(body);
  const serverTime = Date.parse(headers.get("date") ?? "");
  return {
    code: code ?? "HttpError",
    message: message ?? code ?? `The server responded with HTTP status ${status}.`,
    status,
    requestId: headers.get("x-amzn-requestid") ?? headers.get("x-amz-request-id") ?? undefined,
    encodedMessage: headers.get("x-strongroom-encoded-authorization-message") ?? undefined,
    bucketRegion: headers.get("x-amz-bucket-region") ?? undefined,
    skewSeconds: Number.isNaN(serverTime) ? undefined : (Date.now() - serverTime) / 1000,
  };
}
