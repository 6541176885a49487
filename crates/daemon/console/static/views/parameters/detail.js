// The page of one parameter.

import { localArn } from "../../api/arn.js";
import { call } from "../../api/client.js";
import { ApiError, isNotFound } from "../../api/error.js";
import { pathHref, resourceLink } from "../../app/links.js";
import { isOnlyShared, may } from "../../app/own-access.js";
import { linkButton } from "../../ui/buttons.js";
import { copyable, mono, notice, page, panel, properties } from "../../ui/content.js";
import { dateTime } from "../../ui/format.js";
import { problem } from "../../ui/problem.js";
import { tabs } from "../../ui/tabs.js";
import { shareButton } from "../access/change.js";
import { isOwner } from "../access/owner.js";
import { accessTab } from "../access/resource.js";
import { homeCrumbs } from "../access/shared.js";
import { parameterUsage } from "../how-to-use.js";
import { keyWithState } from "../keys/key.js";
import { folderCrumbs, pathOf } from "../secrets/folders.js";
import { valuePanel } from "../secrets/value.js";
import { editTagsButton, tagsPanel } from "../tags.js";
import { parameterActions } from "./actions.js";
import {
  DEFAULT_KEY_WARNING,
  describeParameter,
  parameterHref,
  parameterKey,
  readParameter,
  sharedParameterExists,
} from "./parameter.js";
import { versionsTab } from "./versions.js";

/** @param {string} name */
export async function parameterPage(name) {
  const parents = folderCrumbs(pathOf(name));
  const value = valuePanel("Parameter", () => readParameter(name));
  // Describing one parameter needs the permission to list all of them.
  if (!may("ssm:DescribeParameters") && may("ssm:GetParameter", "strongroom:ShareAccess")) {
    if (!isOnlyShared("parameter", name) || (await sharedParameterExists(`/${pathOf(name)}`))) {
      return undescribedParameterPage(name, value);
    }
    throw new ApiError({ code: "ParameterNotFound", message: `There is no parameter ${name} in your folder.` });
  }
  try {
    const parameter = await describeParameter(name);
    /** @type {import("../access/change.js").Asset} */
    const asset = { Type: "parameter", Name: parameter.Name, label: parameter.Name };
    const actions = [parameterActions(parameter), shareButton(asset)];
    return page(
      { title: parameter.Name, parents, description: parameter.Description, actions },
      details(parameter),
      value,
      // The history contains values, so it is read only on request.
      tabs(
        may("ssm:ListTagsForResource") && ["tags", "Tags", () => tagsTab(parameter)],
        may("ssm:GetParameterHistory") && ["versions", "Versions", () => versionsTab(parameter)],
        accessTab(asset, parameter.ARN),
        ["use", "How to use", () => parameterUsage(parameter.Name)],
      ),
    );
  } catch (error) {
    // The ARN in an event of GetParametersByPath names a folder.
    if (isNotFound(error)) {
      const folder = linkButton("Open as a folder", pathHref(`/${pathOf(name)}/`));
      return page({ title: name, parents }, problem(error, folder));
    }
    throw error;
  }
}

/**
 * @param {string} name
 * @param {Child} value
 */
function undescribedParameterPage(name, value) {
  const edit = linkButton("Edit value", parameterHref({ Name: name }, "edit"));
  const heading = { title: name, parents: homeCrumbs(), actions: edit };
  /** @type {import("../access/change.js").Asset} */
  const asset = { Type: "parameter", Name: name, label: name };
  if (!isOwner(asset)) return page(heading, value, parameterUsage(name));
  return page(
    { ...heading, actions: [edit, shareButton(asset)] },
    value,
    tabs(
      ["use", "How to use", () => parameterUsage(name)],
      accessTab(asset, localArn("ssm", `parameter/${pathOf(name)}`)),
    ),
  );
}

/** @param {Parameter} parameter */
function details(parameter) {
  return panel(
    { title: "Parameter details" },
    properties(
      ["Parameter ARN", copyable("ARN", parameter.ARN)],
      ["Type", parameter.Type],
      ["Encryption key", parameter.KeyId ? keyWithState(parameter.KeyId) : parameterKey(parameter)],
      ["Tier", parameter.Tier],
      ["Version", parameter.Version],
      ["Last changed", dateTime(parameter.LastModifiedDate)],
      ["Changed by", resourceLink(parameter.LastModifiedUser)],
      parameter.AllowedPattern && ["Allowed pattern", mono(parameter.AllowedPattern)],
    ),
    parameter.hasDefaultKey && notice("info", "This parameter uses the default key", DEFAULT_KEY_WARNING),
  );
}

/** @param {Parameter} parameter */
async function tagsTab({ Name }) {
  const resource = { ResourceType: "Parameter", ResourceId: Name };
  const { TagList } = await call("ssm:ListTagsForResource", resource);
  const edit = editTagsButton("parameter", TagList, {
    add: (Tags) => ({ operation: "ssm:AddTagsToResource", input: { ...resource, Tags } }),
    remove: (TagKeys) => ({ operation: "ssm:RemoveTagsFromResource", input: { ...resource, TagKeys } }),
  });
  return tagsPanel(TagList, edit);
}
