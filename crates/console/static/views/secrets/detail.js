// The page of one secret.

import { call } from "../../api/client.js";
import { isDenied } from "../../api/error.js";
import { pages } from "../../api/pages.js";
import { href } from "../../app/router.js";
import { chips, codeBlock, copyable, emptyState, mono, page, panel, properties, stateBadge } from "../../ui/content.js";
import { count, dateTime, indentJson, utcDate } from "../../ui/format.js";
import { problem } from "../../ui/problem.js";
import { pagedTable } from "../../ui/table.js";
import { tabs } from "../../ui/tabs.js";
import { tagsPanel } from "../tags.js";
import { rotationBadge, secretKey } from "./list.js";
import { valuePanel } from "./value.js";

/** @param {string} SecretId A name or an ARN. */
export async function secretPage(SecretId) {
  /** @type {[string, string][]} */
  const parents = [["Secrets", href(["secrets"])]];
  try {
    const secret = await call("secretsmanager:DescribeSecret", { SecretId });
    return page(
      {
        title: secret.Name,
        parents,
        description: secret.Description,
        badge: secret.DeletedDate && stateBadge("PendingDeletion"),
      },
      details(secret),
    );
  } catch (error) {
    // Permission to read a value does not imply permission to describe the secret.
    if (!isDenied(error)) throw error;
    return page({ title: SecretId, parents }, problem(error), valuePanel(SecretId));
  }
}

/** @param {Secret} secret */
function details(secret) {
  return [
    panel(
      { title: "Secret details" },
      properties(
        ["Secret ARN", copyable("ARN", secret.ARN)],
        ["Encryption key", secretKey(secret)],
        ["Last retrieved (UTC)", utcDate(secret.LastAccessedDate)],
        ["Created", dateTime(secret.CreatedDate)],
        ["Last changed", dateTime(secret.LastChangedDate)],
      ),
    ),
    valuePanel(secret.ARN),
    tabs(
      ["versions", "Versions", () => versions(secret.ARN)],
      ["rotation", "Rotation", () => rotation(secret)],
      ["policy", "Resource permissions", () => resourcePolicy(secret.ARN)],
      ["tags", "Tags", () => tagsPanel(secret.Tags)],
    ),
  ];
}

/** @param {string} SecretId */
function versions(SecretId) {
  const list = pagedTable({
    label: "Versions",
    columns: [
      ["Version ID", (version) => mono(version.VersionId)],
      ["Staging labels", (version) => chips(version.VersionStages ?? [])],
      ["Created", (version) => dateTime(version.CreatedDate)],
      ["Last retrieved (UTC)", (version) => utcDate(version.LastAccessedDate)],
    ],
    source: () =>
      pages(
        "secretsmanager:ListSecretVersionIds",
        { SecretId, IncludeDeprecated: true },
        (response) => response.Versions,
      ),
    empty: () => emptyState("No versions", "This secret has no value yet."),
  });
  return panel({ title: "Versions" }, list.element);
}

/** @param {Secret} secret */
function rotation(secret) {
  const { ScheduleExpression, AutomaticallyAfterDays: days } = secret.RotationRules ?? {};
  return panel(
    { title: "Rotation configuration" },
    properties(
      ["Rotation status", rotationBadge(secret)],
      ["Rotation schedule", ScheduleExpression ?? (days && `Every ${count(days, "day")}`)],
      ["Last rotated", dateTime(secret.LastRotatedDate)],
      ["Next rotation", dateTime(secret.NextRotationDate)],
      secret.RotationLambdaARN && [
        "Rotation function",
        copyable("ARN of the rotation function", secret.RotationLambdaARN),
      ],
    ),
  );
}

/** @param {string} SecretId */
async function resourcePolicy(SecretId) {
  const { ResourcePolicy } = await call("secretsmanager:GetResourcePolicy", { SecretId });
  return panel(
    { title: "Resource permissions" },
    ResourcePolicy
      ? codeBlock("resource policy", indentJson(ResourcePolicy))
      : emptyState("No resource policy", "Only IAM policies allow access to this secret."),
  );
}
