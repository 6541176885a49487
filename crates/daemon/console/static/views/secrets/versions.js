// The versions of a secret, and the return to an earlier one.

import { pages } from "../../api/pages.js";
import { keyLink } from "../../app/links.js";
import { may } from "../../app/own-access.js";
import { rowButton } from "../../ui/buttons.js";
import { chips, emptyState, lines, mono, note, notice, panel, properties } from "../../ui/content.js";
import { confirmChange, openDialog } from "../../ui/dialog.js";
import { dateTime, utcDate } from "../../ui/format.js";
import { pagedTable, rowActions } from "../../ui/table.js";
import { checkUnchanged, currentVersion, DEFAULT_KEY, readSecret } from "./secret.js";
import { mayRead, valuePanel } from "./value.js";

/** @typedef {Responses["secretsmanager:ListSecretVersionIds"]["Versions"][number]} Version */

/**
 * @param {Secret} secret
 * @param {string} [region]
 */
export function versionPages(secret, region) {
  const input = { SecretId: secret.ARN, IncludeDeprecated: true };
  return pages("secretsmanager:ListSecretVersionIds", input, (response) => response.Versions, region);
}

/** Returns the keys of which any one decrypts a version. @param {Version} version */
export const keysOf = ({ KmsKeyIds = [] }) =>
  KmsKeyIds.map((key) => (key === "DefaultEncryptionKey" ? DEFAULT_KEY : key));

/** @param {Secret} secret */
export function versionsTab(secret) {
  /** @param {Version} version */
  function actions(version) {
    const { VersionId: id, VersionStages = [] } = version;
    const value = () => valuePanel("Secret", () => readSecret(secret.ARN, id));
    return rowActions(
      mayRead("Secret") && rowButton("View", `version ${id}`, () => openDialog(`Version ${id}`, value)),
      !VersionStages.includes("AWSCURRENT") &&
        may("secretsmanager:UpdateSecretVersionStage") &&
        rowButton("Make current", id, () => makeCurrent(secret, version)),
    );
  }
  const list = pagedTable({
    label: "Versions",
    columns: [
      ["Version ID", (version) => mono(version.VersionId)],
      ["Staging labels", (version) => chips(version.VersionStages ?? [])],
      ["Encryption keys", (version) => lines(keysOf(version).map((key) => keyLink(key)))],
      ["Created", (version) => dateTime(version.CreatedDate)],
      ["Last retrieved (UTC)", (version) => utcDate(version.LastAccessedDate)],
      ["Actions", (version) => !secret.DeletedDate && actions(version), "shrink"],
    ],
    source: () => versionPages(secret),
    empty: () => emptyState("No versions", "This secret has no value yet."),
  });
  return panel({ title: "Versions" }, list.element);
}

/**
 * @param {Secret} secret
 * @param {Version} version
 */
function makeCurrent(secret, { VersionId, CreatedDate }) {
  const current = currentVersion(secret);
  // The server refuses the move unless `current` still has the label. The check only words that cause.
  const move = { VersionStage: "AWSCURRENT", MoveToVersionId: VersionId, RemoveFromVersionId: current };
  confirmChange({
    title: "Make this version current",
    content: [
      properties(["Version ID", mono(VersionId)], ["Created", dateTime(CreatedDate)]),
      note("Applications receive this version from their next read. The current version becomes AWSPREVIOUS."),
      secret.RotationLambdaARN &&
        notice("warning", "This secret has a rotation function", "The password of an earlier version might not work."),
    ],
    confirm: "Make current",
    check: () => checkUnchanged(secret, currentVersion),
    changes: () => [{ operation: "secretsmanager:UpdateSecretVersionStage", input: { SecretId: secret.ARN, ...move } }],
    success: `Version ${VersionId} is now current.`,
  });
}
