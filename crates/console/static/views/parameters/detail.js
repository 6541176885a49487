// The page of one parameter.

import { call } from "../../api/client.js";
import { isDenied, isNotFound } from "../../api/error.js";
import { pathHref, resourceLink } from "../../app/links.js";
import { linkButton } from "../../ui/buttons.js";
import { copyable, mono, notice, page, panel, properties } from "../../ui/content.js";
import { dateTime } from "../../ui/format.js";
import { problem } from "../../ui/problem.js";
import { tabs } from "../../ui/tabs.js";
import { folderCrumbs, pathOf } from "../secrets/folders.js";
import { valuePanel } from "../secrets/value.js";
import { editTagsButton, tagsPanel } from "../tags.js";
import { parameterActions } from "./actions.js";
import { DEFAULT_KEY_WARNING, describeParameter, parameterKey, readParameter } from "./parameter.js";
import { versionsTab } from "./versions.js";

/** @param {string} name */
export async function parameterPage(name) {
  const parents = folderCrumbs(pathOf(name));
  const value = valuePanel("Parameter", () => readParameter(name));
  try {
    const parameter = await describeParameter(name);
    return page(
      { title: parameter.Name, parents, description: parameter.Description, actions: parameterActions(parameter) },
      details(parameter),
      value,
      // The history contains values, so it is read only on request.
      tabs(["tags", "Tags", () => tagsTab(parameter)], ["versions", "Versions", () => versionsTab(parameter)]),
    );
  } catch (error) {
    // The ARN in an event of GetParametersByPath names a folder.
    if (isNotFound(error)) {
      const folder = linkButton("Open as a folder", pathHref(`/${pathOf(name)}/`));
      return page({ title: name, parents }, problem(error, folder));
    }
    // Permission to read one parameter does not imply permission to list all of them.
    if (!isDenied(error)) throw error;
    return page({ title: name, parents }, problem(error), value);
  }
}

/** @param {Parameter} parameter */
function details(parameter) {
  return panel(
    { title: "Parameter details" },
    properties(
      ["Parameter ARN", copyable("ARN", parameter.ARN)],
      ["Type", parameter.Type],
      ["Encryption key", parameterKey(parameter)],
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
