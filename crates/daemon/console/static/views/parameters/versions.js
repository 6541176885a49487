// The versions of a parameter, their labels, and the return to an earlier one.

import { collect, onePage, pages } from "../../api/pages.js";
import { resourceLink } from "../../app/links.js";
import { may } from "../../app/own-access.js";
import { rowButton } from "../../ui/buttons.js";
import { chips, emptyState, note, panel, status } from "../../ui/content.js";
import { confirmChange, openDialog } from "../../ui/dialog.js";
import { field, input } from "../../ui/fields.js";
import { dateTime } from "../../ui/format.js";
import { InputError } from "../../ui/problem.js";
import { pagedTable, rowActions } from "../../ui/table.js";
import { valuePanel } from "../secrets/value.js";
import { confirmRewrite, mayRewrite } from "./actions.js";
import { parameterKey, readParameter } from "./parameter.js";
import { protection, protectionProperties } from "./protection.js";

/** LabelParameterVersion skips any other label, and still succeeds. */
const LABEL = /^(?!\d|aws|ssm)[\w.-]{1,100}$/i;
const LABEL_RULE = "Use letters, digits and the characters _.- and do not begin with a digit, aws or ssm.";

/** @param {Parameter} parameter */
export async function versionsTab(parameter) {
  const { Name } = parameter;
  const versions = await collect(pages("ssm:GetParameterHistory", { Name }, (response) => response.Parameters));
  versions.sort((a, b) => b.Version - a.Version);
  /** @param {ParameterVersion} version */
  function actions(version) {
    const subject = `version ${version.Version}`;
    const value = () => valuePanel("Parameter", () => readParameter(Name, version.Version));
    return rowActions(
      may("ssm:GetParameter") && rowButton("View", subject, () => openDialog(`Version ${version.Version}`, value)),
      may("ssm:LabelParameterVersion") &&
        may("ssm:UnlabelParameterVersion") &&
        rowButton("Edit labels", `of ${subject}`, () => editLabels(version)),
      version !== versions[0] &&
        mayRewrite() &&
        rowButton("Make current", subject, () => makeCurrent(parameter, version)),
    );
  }
  const list = pagedTable({
    label: "Versions",
    columns: [
      [
        "Version",
        (version) => [version.Version, " ", version === versions[0] && status("success", "Current")],
        "nowrap",
      ],
      ["Labels", (version) => chips(version.Labels ?? [])],
      ["Encryption key", parameterKey],
      ["Created", (version) => dateTime(version.LastModifiedDate)],
      ["Created by", (version) => resourceLink(version.LastModifiedUser)],
      ["Actions", actions, "shrink"],
    ],
    source: () => onePage(versions),
    empty: () => emptyState("No versions"),
  });
  return panel({ title: "Versions", description: "A parameter keeps its last 100 versions." }, list.element);
}

/** @param {ParameterVersion} version */
function editLabels({ Name, Version, Labels: before = [] }) {
  const labels = input({ value: before.join(", ") });
  function changes() {
    const after = [...new Set(labels.value.match(/[^\s,]+/g))];
    const invalid = after.find((label) => !LABEL.test(label));
    if (invalid) throw new InputError(`The label ${invalid} is not valid`, LABEL_RULE);
    /** @type {(operation: Operation, Labels: string[]) => Change[]} */
    const change = (operation, Labels) =>
      Labels.length > 0 ? [{ operation, input: { Name, ParameterVersion: Version, Labels } }] : [];
    const added = after.filter((label) => !before.includes(label));
    const removed = before.filter((label) => !after.includes(label));
    return [...change("ssm:LabelParameterVersion", added), ...change("ssm:UnlabelParameterVersion", removed)];
  }
  confirmChange({
    title: `Edit labels of version ${Version}`,
    content: [
      field("Labels", labels, "Up to ten, separated by commas."),
      note("A label of another version moves to this one. Applications that read it get this value at once."),
    ],
    confirm: "Save",
    changes,
    success: "Saved the labels.",
  });
}

/**
 * @param {Parameter} parameter
 * @param {ParameterVersion} version
 */
function makeCurrent(parameter, version) {
  confirmRewrite(parameter, () => ({ Version: version.Version, ...protection(parameter, version) }), {
    title: `Make version ${version.Version} current`,
    content: [
      protectionProperties(protection(parameter, version)),
      note("Applications receive its value from their next read. Labels do not move."),
    ],
    confirm: "Make current",
    success: `Saved the value of version ${version.Version} as a new version.`,
  });
}
