// The page of one secret.

import { call } from "../../api/client.js";
import { isDenied } from "../../api/error.js";
import { codeBlock, copyable, emptyState, notice, page, panel, properties, stateBadge } from "../../ui/content.js";
import { dateTime, indentJson, utcDate } from "../../ui/format.js";
import { problem } from "../../ui/problem.js";
import { tabs } from "../../ui/tabs.js";
import { editTagsButton, tagsPanel } from "../tags.js";
import { secretActions } from "./actions.js";
import { folderCrumbs, pathOf } from "./folders.js";
import { secretKey } from "./list.js";
import { rotationTab } from "./rotation.js";
import { describeSecret, readSecret } from "./secret.js";
import { valuePanel } from "./value.js";
import { versionsTab } from "./versions.js";

/** @param {string} SecretId A name or an ARN. */
export async function secretPage(SecretId) {
  try {
    const secret = await describeSecret(SecretId);
    return page(
      {
        title: secret.Name,
        parents: folderCrumbs(pathOf(secret.Name)),
        description: secret.Description,
        badge: secret.DeletedDate && stateBadge("PendingDeletion"),
        actions: secretActions(secret),
      },
      details(secret),
    );
  } catch (error) {
    // Permission to read a value does not imply permission to describe the secret.
    if (!isDenied(error)) throw error;
    return page(
      { title: SecretId, parents: folderCrumbs("") },
      problem(error),
      valuePanel("Secret", () => readSecret(SecretId)),
    );
  }
}

/** @param {Secret} secret */
function details(secret) {
  return [
    secret.DeletedDate &&
      notice("danger", "This secret is scheduled for deletion", [
        "It has been unreadable since ",
        dateTime(secret.DeletedDate),
        ". You can restore it until its recovery window of 7 to 30 days ends.",
      ]),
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
    !secret.DeletedDate && valuePanel("Secret", () => readSecret(secret.ARN)),
    tabs(
      ["versions", "Versions", () => versionsTab(secret)],
      ["rotation", "Rotation", () => rotationTab(secret)],
      ["policy", "Resource permissions", () => resourcePolicy(secret.ARN)],
      ["tags", "Tags", () => tagsTab(secret)],
    ),
  ];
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

/** @param {Secret} secret */
function tagsTab({ ARN: SecretId, Tags: tags = [], DeletedDate }) {
  const edit = editTagsButton("secret", tags, {
    add: (Tags) => ({ operation: "secretsmanager:TagResource", input: { SecretId, Tags } }),
    remove: (TagKeys) => ({ operation: "secretsmanager:UntagResource", input: { SecretId, TagKeys } }),
  });
  return tagsPanel(tags, !DeletedDate && edit);
}
