// Functions and types shared by the views of a secret.

import { parseArn } from "../../api/arn.js";
import { call } from "../../api/client.js";
import { session } from "../../api/worker.js";
import { href } from "../../app/router.js";
import { stateBadge } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { dateTime } from "../../ui/format.js";
import { InputError } from "../../ui/problem.js";

export const DEFAULT_KEY = "alias/aws/secretsmanager";

/** @param {string} SecretId A name or an ARN. */
export const describeSecret = (SecretId) => call("secretsmanager:DescribeSecret", { SecretId });

/**
 * @param {string} SecretId
 * @param {string} [VersionId] The default is the current version.
 * @returns {Promise<StoredValue>}
 */
export async function readSecret(SecretId, VersionId) {
  const value = await call("secretsmanager:GetSecretValue", { SecretId, VersionId });
  return { version: value.VersionId, text: value.SecretString, base64: value.SecretBinary };
}

/**
 * Only an ARN can name the secret of another account.
 * @param {Pick<Secret, "ARN" | "Name">} secret
 * @param {string[]} more Further path segments.
 */
export function secretHref({ ARN, Name }, ...more) {
  return href(["secrets", parseArn(ARN)?.account === session().account ? Name : ARN, ...more]);
}

/** Marks a deleted secret after its name in a list. @param {{ DeletionDate?: number }} secret */
export function deletionNote({ DeletionDate }) {
  if (DeletionDate === undefined) return undefined;
  return [" ", stateBadge("PendingDeletion"), h("small", {}, "Can be restored until ", dateTime(DeletionDate))];
}

/** Returns the ID of the version that has AWSCURRENT, if the secret has a value. @param {Secret} secret */
export function currentVersion({ VersionIdsToStages = {} }) {
  return Object.keys(VersionIdsToStages).find((id) => VersionIdsToStages[id].includes("AWSCURRENT"));
}

/**
 * Describes the secret again, and throws unless a part of it is still as the page shows it.
 * @param {Secret} shown
 * @param {(secret: Secret) => unknown} part
 */
export async function checkUnchanged(shown, part) {
  const stored = await describeSecret(shown.ARN);
  if (JSON.stringify(part(stored)) === JSON.stringify(part(shown))) return stored;
  throw new InputError("Someone else has changed this secret", "Nothing was saved. Open the secret again to see it.");
}
