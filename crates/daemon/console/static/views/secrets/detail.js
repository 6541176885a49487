// The page of one secret.

import { parseArn } from "../../api/arn.js";
import { call } from "../../api/client.js";
import { isDenied } from "../../api/error.js";
import { session } from "../../api/worker.js";
import { isOnlyShared, may, permissionsOn } from "../../app/own-access.js";
import { codeBlock, copyable, emptyState, notice, page, panel, properties, stateBadge } from "../../ui/content.js";
import { dateTime, indentJson, utcDate } from "../../ui/format.js";
import { problem } from "../../ui/problem.js";
import { tabs } from "../../ui/tabs.js";
import { shareButton } from "../access/change.js";
import { isOwner } from "../access/owner.js";
import { accessTab } from "../access/resource.js";
import { homeCrumbs } from "../access/shared.js";
import { secretUsage } from "../how-to-use.js";
import { keyWithState } from "../keys/key.js";
import { editTagsButton, tagsPanel } from "../tags.js";
import { secretActions } from "./actions.js";
import { folderCrumbs, pathOf } from "./folders.js";
import { rotationTab } from "./rotation.js";
import { DEFAULT_KEY, describeSecret, readSecret } from "./secret.js";
import { valuePanel } from "./value.js";
import { versionsTab } from "./versions.js";

/** @param {string} SecretId A name or an ARN. */
export async function secretPage(SecretId) {
  try {
    const secret = await describeSecret(SecretId);
    const asset = assetOf(secret);
    return page(
      {
        title: secret.Name,
        parents: folderCrumbs(pathOf(secret.Name)),
        description: secret.Description,
        badge: secret.DeletedDate && stateBadge("PendingDeletion"),
        actions: [secretActions(secret), asset && !secret.DeletedDate && shareButton(asset)],
      },
      details(secret, asset),
    );
  } catch (error) {
    // Permission to read a value does not imply permission to describe the secret.
    if (!isDenied(error)) throw error;
    /** @type {import("../access/change.js").Asset} */
    const asset = { Type: "secret", Name: SecretId, label: SecretId };
    // An owner who cannot read the secret still reviews and removes the access to it.
    if (isOwner(asset) && permissionsOn("secret", SecretId).every(({ Level }) => Level === "share")) {
      return page({ title: SecretId, parents: homeCrumbs() }, tabs(accessTab(asset)));
    }
    return page(
      { title: SecretId, parents: folderCrumbs("") },
      problem(error),
      valuePanel("Secret", () => readSecret(SecretId)),
      secretUsage(SecretId),
    );
  }
}

/**
 * Returns undefined for the secret of another account.
 * @param {Secret} secret
 * @returns {import("../access/change.js").Asset | undefined}
 */
function assetOf({ ARN, Name }) {
  return parseArn(ARN)?.account === session().account
    ? { Type: "secret", Name: ARN, secretName: Name, label: Name }
    : undefined;
}

/**
 * @param {Secret} secret
 * @param {ReturnType<typeof assetOf>} asset
 */
function details(secret, asset) {
  const isShared = isOnlyShared("secret", secret.Name);
  /** @type {import("../../ui/tabs.js").Tab} */
  const usage = ["use", "How to use", () => secretUsage(asset ? secret.Name : secret.ARN)];
  return [
    secret.DeletedDate &&
      notice("danger", "This secret is scheduled for deletion", [
        "It has been unreadable since ",
        dateTime(secret.DeletedDate),
        ". It can be restored until ",
        dateTime(secret.DeletionDate),
        ".",
      ]),
    panel(
      { title: "Secret details" },
      properties(
        ["Secret ARN", copyable("ARN", secret.ARN)],
        ["Encryption key", keyWithState(secret.KmsKeyId || DEFAULT_KEY)],
        ["Last retrieved (UTC)", utcDate(secret.LastAccessedDate)],
        ["Created", dateTime(secret.CreatedDate)],
        ["Last changed", dateTime(secret.LastChangedDate)],
      ),
    ),
    !secret.DeletedDate && valuePanel("Secret", () => readSecret(secret.ARN)),
    tabs(
      isShared && usage,
      may("secretsmanager:ListSecretVersionIds") && ["versions", "Versions", () => versionsTab(secret)],
      asset && accessTab(asset, secret.ARN),
      (!isShared || may("secretsmanager:RotateSecret")) && ["rotation", "Rotation", () => rotationTab(secret)],
      !secret.DeletedDate &&
        may("secretsmanager:GetResourcePolicy") && ["policy", "Resource permissions", () => resourcePolicy(secret.ARN)],
      ["tags", "Tags", () => tagsTab(secret)],
      !isShared && usage,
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
