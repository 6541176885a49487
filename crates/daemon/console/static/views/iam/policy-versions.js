// The versions of a managed policy.

import { call } from "../../api/client.js";
import { collect, pages } from "../../api/pages.js";
import { may } from "../../app/own-access.js";
import { rowButton } from "../../ui/buttons.js";
import { panel, status } from "../../ui/content.js";
import { dateTime } from "../../ui/format.js";
import { rowActions, table } from "../../ui/table.js";
import { confirmRemoval } from "./entity.js";
import { isAwsManaged, showPolicy } from "./policies.js";

const VERSIONS_MAX = 5;

/** @param {string} PolicyArn */
const listVersions = (PolicyArn) => collect(pages("iam:ListPolicyVersions", { PolicyArn }, (page) => page.Versions));

/** @param {string} PolicyArn */
export async function versionsPanel(PolicyArn) {
  return panel({ title: "Versions" }, versionTable(PolicyArn, await listVersions(PolicyArn)));
}

/** Lets the user make room for a version without leaving the editor. @param {string} PolicyArn */
export async function versionLimitPanel(PolicyArn) {
  // Without permission to list the versions, the server reports the limit when the user saves.
  const versions = await listVersions(PolicyArn).catch(() => []);
  if (versions.length < VERSIONS_MAX) return undefined;
  /** @type {HTMLElement} */
  const element = panel(
    { title: "Delete a version before you save", description: `A policy can have ${VERSIONS_MAX} versions.` },
    versionTable(PolicyArn, versions, () => element.remove()),
  );
  return element;
}

/**
 * @param {string} PolicyArn
 * @param {PolicyVersion[]} versions
 * @param {() => void} [onDelete]
 */
function versionTable(PolicyArn, versions, onDelete) {
  /** @param {PolicyVersion} version */
  function actions({ VersionId, IsDefaultVersion }) {
    const input = { PolicyArn, VersionId };
    const read = async () => decodeURIComponent((await call("iam:GetPolicyVersion", input)).PolicyVersion.Document);
    const remove = () =>
      confirmRemoval(
        "Delete version",
        `Version ${VersionId} is not in effect, so no permission changes.`,
        { operation: "iam:DeletePolicyVersion", input },
        `Deleted version ${VersionId}.`,
        onDelete,
      );
    return rowActions(
      may("iam:GetPolicyVersion") &&
        rowButton("View", VersionId, () => showPolicy({ name: `Version ${VersionId}`, read })),
      IsDefaultVersion !== "true" &&
        !isAwsManaged(PolicyArn) &&
        may("iam:DeletePolicyVersion") &&
        rowButton("Delete", VersionId, remove),
    );
  }
  return table(
    "Versions",
    [
      [
        "Version",
        (version) => [version.VersionId, " ", version.IsDefaultVersion === "true" && status("success", "In effect")],
      ],
      ["Created", (version) => dateTime(version.CreateDate)],
      ["Actions", actions, "shrink"],
    ],
    versions,
  );
}
