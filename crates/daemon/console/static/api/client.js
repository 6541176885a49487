// API calls. Only throttled reads are retried; a change is sent once.

import { route } from "../app/router.js";
import { denialQuestion } from "./denial.js";
import { hasCode } from "./error.js";
import { kindOf } from "./operations.js";
import { request, session } from "./worker.js";

const RETRY_MILLISECONDS = [500, 1000, 2000];
/** IAM is a global service, which each partition signs for one Region. @type {Record<string, string>} */
const IAM_REGIONS = { aws: "us-east-1", "aws-cn": "cn-north-1", "aws-us-gov": "us-gov-west-1" };

/** @type {(operation: Operation, input: object, region: string) => Promise<void>} */
let guard = async () => {};

/** @param {typeof guard} check Runs before each call, and throws to prevent it. */
export function setCallGuard(check) {
  guard = check;
}

/**
 * @template {Operation} O
 * @param {O} operation
 * @param {object} [input]
 * @param {string} [region] The default is the Region in the address.
 * @returns {Promise<Responses[O]>}
 */
export async function call(operation, input = {}, region = route().region) {
  const signedFor = operation.startsWith("iam:") ? (IAM_REGIONS[session().partition] ?? region) : region;
  const send = async () => {
    const response = guard(operation, input, region).then(() =>
      request({ type: "call", operation, input, region: signedFor }),
    );
    const result = await response.catch((error) => {
      // A call that makes several changes can fail after one of them.
      if (error.details?.isUncopied) dispatchEvent(new Event("uncopied"));
      if (error.details) Object.assign(error.details, { region, input, question: denialQuestion(operation, input) });
      throw error;
    });
    if (result?.isUncopied) dispatchEvent(new Event("uncopied"));
    return result;
  };
  for (const delay of kindOf(operation) === "read" ? RETRY_MILLISECONDS : []) {
    try {
      return await send();
    } catch (error) {
      if (!hasCode(error, /^Throttling/)) throw error;
      await sleep(delay);
    }
  }
  return send();
}

/** @param {number} milliseconds */
export function sleep(milliseconds) {
  return new Promise((resolve) => setTimeout(resolve, milliseconds));
}
