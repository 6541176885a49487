// Amazon Resource Names.

import { route } from "../app/router.js";
import { session } from "./worker.js";

/**
 * Returns the fields of an ARN, or undefined for any other text.
 * @param {string} text
 */
export function parseArn(text) {
  const match = /^arn:([^:]+):([^:]+):([^:]*):([^:]*):(.+)$/s.exec(text);
  return match ? { service: match[2], region: match[3], account: match[4], resource: match[5] } : undefined;
}

/**
 * Returns the ARN of an account's root user.
 * @param {string} account
 */
export function rootArn(account = session().account) {
  return `arn:${session().partition}:iam::${account}:root`;
}

/**
 * Returns the ARN of a resource in the current account.
 * @param {string} service
 * @param {string} resource
 */
export function localArn(service, resource, region = route().region) {
  const { partition, account } = session();
  return `arn:${partition}:${service}:${region}:${account}:${resource}`;
}
