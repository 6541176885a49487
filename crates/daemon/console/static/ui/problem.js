// Presents an error with its cause and remedy.

import { call } from "../api/client.js";
import {
  ApiError,
  hasCode,
  isDenied,
  isDeniedByPolicy,
  isLastAdministrator,
  isNotFound,
  isOutcomeUnknown,
  isSealed,
  isSkewed,
  isWrongMfaCode,
  isWrongMfaDevice,
} from "../api/error.js";
import { may } from "../app/own-access.js";
import { href, route } from "../app/router.js";
import { button, linkButton } from "./buttons.js";
import { codeBlock, muted, notice } from "./content.js";
import { fill, h } from "./dom.js";
import { count, dateTime, indentJson } from "./format.js";

const UTC_TIME = /(\d{4}-\d\d-\d\dT[\d:]{8}Z)/;
const ASK_ADMINISTRATOR = "Ask an administrator for the permission.";
/** Titles and remedies by error code. @type {[RegExp, string, string?][]} */
const CAUSES = [
  [
    /^(SignatureDoesNotMatch|InvalidSignature)/,
    "The secret access key is wrong",
    "Check the secret access key for this access key ID.",
  ],
  [
    /^(InvalidClientTokenId|UnrecognizedClient|InvalidAccessKeyId)/,
    "The credentials are not valid for this call",
    "The access key is unknown or inactive, or the session token is wrong. Temporary credentials without MFA cannot call IAM.",
  ],
  [/^ExpiredToken/, "The session or token has expired", "Sign in again."],
  [/^NetworkError/, "The server is unreachable", "Check your connection and that the server is running."],
  [
    /^ProviderUnreachable/,
    "The identity provider is unreachable",
    "Check that it is running, and that it allows requests from the console's origin. If its token endpoint is on " +
      "another host, remove `keys` from the server's [[oidc]] table.",
  ],
  [/^SignInFailed/, "You were not signed in"],
  [/^Throttling/, "Too many requests", "Wait a moment and try again."],
  [/^MalformedPolicy/, "The policy is not valid", "Correct the policy, and check that its users and roles exist."],
  [/^MfaDeviceRequired/, "An MFA device is required"],
  [/^((Entity|Parameter)?AlreadyExists|ResourceExists)/, "The name is already in use", "Choose another name."],
  [/^Conflict/, "The change cannot be made"],
  [/^DeleteConflict/, "It is still in use", "Remove what is attached to it, and try again."],
  [
    /^InvalidAuthenticationCode/,
    "The codes were not accepted",
    "Enter two consecutive codes, and check the device's clock.",
  ],
  [
    /^(InvalidKeyId$|EncryptionFailure)/,
    "The KMS key cannot be used",
    "It must exist, be enabled and be a symmetric encryption key.",
  ],
  [
    /^DecryptionFailure/,
    "The value cannot be decrypted",
    "Check that its KMS key is enabled, and that you may use it.",
  ],
  [
    /^IncorrectKeyMaterial/,
    "This is the wrong key material",
    "Check the file under Wrapped key material, and the import type.",
  ],
  [
    /^InvalidCiphertext/,
    "The key material cannot be unwrapped",
    "Wrap material of the key's spec with the wrapping key and algorithm that belong to this import token.",
  ],
  [
    /^(Invalid|Expired)ImportToken/,
    "The import token is not valid",
    "Generate a new wrapping key, and wrap the material again.",
  ],
  [
    /^(Validation|Invalid|Tag)|InvalidInput|PatternMismatch/,
    "The input is not valid",
    "Correct it as the server describes below.",
  ],
  [/^Disabled/, "The key is disabled", "Enable the key, and try again."],
  [/InvalidState/, "The resource's state does not allow this", "Open the resource again to see its state."],
  [
    /^(Parameter\w*)?LimitExceeded/,
    "A quota is exceeded",
    "Remove what is no longer needed, or ask the server's operator about the quota.",
  ],
];

/** Input that the console rejects before it sends a request. */
export class InputError extends Error {
  /**
   * @param {string} title
   * @param {string} message
   * @param {Child} [action] A button that remedies the error.
   */
  constructor(title, message, action) {
    super(message);
    this.action = action;
    this.title = title;
  }
}

/**
 * @param {unknown} error
 * @param {Child} [actions]
 * @param {import("./faults.js").Fault[]} [faults] The fields that the error is about.
 */
export function problem(error, actions, faults = []) {
  const [title, general] = describe(error);
  const remedy = faults.map((fault) => `${fault.label}: ${fault.remedy ?? general}`).join(" ") || general;
  const details = error instanceof ApiError ? error.details : undefined;
  const source = details?.status && [
    details.code,
    details.operation,
    details.requestId && `request ${details.requestId}`,
  ];
  const reason = h("div", { class: "reason" });
  const encoded = details?.encodedMessage;
  const buttons = [
    error instanceof InputError && error.action,
    actions,
    encoded && may("sts:DecodeAuthorizationMessage") && button("Show reason", () => decode(encoded, reason)),
  ].filter(Boolean);
  const text = error instanceof Error ? error.message : String(error);
  const message = !hasCode(error, /^DuplicateRequest/) && text !== details?.code && text;
  const cause = ownCause(error, remedy);
  const element = notice(
    isDenied(error) || isOutcomeUnknown(error) ? "warning" : "danger",
    title,
    cause ?? remedy,
    // The service's own words are then only for the administrator who is asked.
    (cause && isDenied(error)) || faults[0]?.remedy ? h("small", {}, message) : message,
    source && h("small", {}, source.filter(Boolean).join(" · ")),
    buttons.length > 0 && [h("div", { class: "actions" }, buttons), reason],
  );
  element.role = "alert";
  element.classList.toggle("session-ended", hasCode(error, /^(ExpiredToken|UnrecognizedClient|InvalidClientTokenId)/));
  return element;
}

/**
 * Asks the server why the person cannot use a key, secret, parameter or folder. Returns undefined for other errors.
 * @param {unknown} error
 * @param {string} [remedy] Is shown if the server has no better one.
 */
function ownCause(error, remedy) {
  if (!(error instanceof ApiError)) return undefined;
  const { question, region } = error.details;
  // KMS reports the key of another Region as missing.
  const isMissing = hasCode(error, /^NotFoundException/);
  if (!question || !(isMissing || (isDeniedByPolicy(error) && !needsApproval(error)))) return undefined;
  const element = h("div", { class: "stack", "aria-busy": "true" }, h("i", { class: "placeholder" }));
  call("strongroom:ExplainOwnDenial", question, region)
    .then(
      (answer) => (isMissing && answer.OtherRegions.length === 0 ? remedy : explanation(answer)),
      () => remedy,
    )
    .then((content) => {
      element.ariaBusy = null;
      fill(element, content);
    });
  return element;
}

/**
 * Says what has become of a share of this resource, if the person has or had one.
 * @param {OwnDenial} question
 */
export async function shareNotice(question) {
  const answer = await call("strongroom:ExplainOwnDenial", question).catch(() => undefined);
  const isShared = answer && (answer.OtherRegions.length > 0 || answer.Explanation.startsWith("Your access"));
  return isShared && notice("warning", `The ${question.Type} ${question.Name}`, explanation(answer));
}

/** @param {Responses["strongroom:ExplainOwnDenial"]} answer */
function explanation({ Explanation, OtherRegions }) {
  const { path, query } = route();
  const parts = Explanation.split(UTC_TIME).map((part) => (UTC_TIME.test(part) ? dateTime(part) : part));
  const links = OtherRegions.map((other) =>
    linkButton(`Open in ${other}`, href(path, Object.fromEntries(query), other)),
  );
  return [h("div", {}, parts), links.length > 0 && h("div", { class: "actions" }, links)];
}

/** @param {ApiError} error */
const needsApproval = (error) => error.message.includes("needs approval");

/**
 * Stands in for a single value that could not be read.
 * @param {unknown} error
 */
export function unknown(error) {
  const operation = error instanceof ApiError ? error.details.operation : undefined;
  const cause = isDenied(error) ? `${operation} is denied` : describe(error)[0];
  return h(
    "span",
    { class: isDenied(error) ? "unknown" : "unknown failed", title: cause },
    muted("Unknown"),
    h("small", {}, ` ${cause}`),
  );
}

/**
 * @param {unknown} error
 * @returns {[title: string, remedy?: string]}
 */
function describe(error) {
  if (error instanceof InputError) return [error.title];
  if (!(error instanceof ApiError)) return ["Something went wrong"];
  if (isSealed(error)) return ["The server is sealed", "Ask the server's operator to unseal it."];
  if (isOutcomeUnknown(error)) {
    return ["The outcome is unknown", "No response arrived, so the change might have been made. It was not repeated."];
  }
  if (isSkewed(error)) return ["Your computer's clock is wrong", describeSkew(error.details.skewSeconds)];
  if (isWrongMfaCode(error)) {
    return [
      "The MFA code was not accepted",
      "Each code works once. After five wrong codes, the device is paused for a minute or longer.",
    ];
  }
  if (isWrongMfaDevice(error)) return ["The MFA device is not yours", "Check the MFA device ARN."];
  if (isDenied(error) && needsApproval(error)) return ["Approval is needed"];
  if (isDenied(error)) return ["Access denied", isDeniedByPolicy(error) ? ASK_ADMINISTRATOR : undefined];
  if (isLastAdministrator(error)) return ["An administrator must remain"];
  if (isNotFound(error)) return ["Not found", "Check the name and the Region."];
  const [, title, remedy] = CAUSES.find(([pattern]) => hasCode(error, pattern)) ?? [];
  if (title) return [title, remedy];
  const isOfServer = (error.details.status ?? 0) >= 500;
  return [
    "The request failed",
    isOfServer ? "Try again. If it fails again, give the request ID below to the server's operator." : undefined,
  ];
}

/** @param {number | undefined} seconds */
function describeSkew(seconds) {
  const offset = seconds
    ? `${count(Math.round(Math.abs(seconds) / 60), "minute")} ${seconds > 0 ? "ahead of" : "behind"}`
    : "different from";
  return `It is ${offset} the server's clock. Correct the clock that is wrong, and try again.`;
}

/**
 * @param {string} EncodedMessage
 * @param {HTMLElement} target
 */
async function decode(EncodedMessage, target) {
  try {
    const { DecodedMessage } = await call("sts:DecodeAuthorizationMessage", { EncodedMessage });
    fill(target, codeBlock("reason for the denial", indentJson(DecodedMessage)));
  } catch (error) {
    fill(
      target,
      isDenied(error) ? "To see the reason, you need the permission sts:DecodeAuthorizationMessage." : unknown(error),
    );
  }
}
