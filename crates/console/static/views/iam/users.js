// IAM users, their policies and their credentials. The console does not change IAM.

import { call } from "../../api/client.js";
import { optional } from "../../api/error.js";
import { collect, pages } from "../../api/pages.js";
import { href } from "../../app/router.js";
import { link, linkButton } from "../../ui/buttons.js";
import {
  card,
  chips,
  copyable,
  emptyState,
  mono,
  muted,
  page,
  panel,
  properties,
  stateBadge,
  status,
} from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { searchableTable } from "../../ui/filters.js";
import { date, dateTime } from "../../ui/format.js";
import { lazy, loaded, shared } from "../../ui/loading.js";
import { table } from "../../ui/table.js";
import { tabs } from "../../ui/tabs.js";
import { tagsPanel } from "../tags.js";
import { userPages } from "./directory.js";
import { policiesOf, policiesPanel } from "./policies.js";

/** @param {string} UserName */
const accessKeys = (UserName) =>
  collect(pages("iam:ListAccessKeys", { UserName }, (response) => response.AccessKeyMetadata));

/** @param {string} UserName */
const mfaDevices = (UserName) => collect(pages("iam:ListMFADevices", { UserName }, (response) => response.MFADevices));

export function userList() {
  const list = searchableTable({
    label: "Users",
    searchLabel: "Search users",
    columns: [
      ["User name", (user) => link(user.UserName, href(["users", user.UserName]))],
      ["Path", (user) => user.Path],
      [
        "Active access keys",
        (user) => lazy(accessKeys(user.UserName).then((keys) => keys.filter((key) => key.Status === "Active").length)),
      ],
      ["MFA", (user) => lazy(mfaStatus(user.UserName))],
      ["Password", (user) => lazy(passwordStatus(user.UserName))],
      ["Created", (user) => date(user.CreateDate)],
    ],
    source: userPages,
    text: (user) => user.Path + user.UserName,
    empty: () => emptyState("No users", ["Create one with ", h("code", {}, "aws iam create-user"), "."]),
  });
  return page(
    { title: "Users", description: "IAM users of this account. Use the AWS CLI to change them." },
    card(list.element),
  );
}

/** @param {string} UserName */
export async function userPage(UserName) {
  const { User: user } = await call("iam:GetUser", { UserName });
  const groups = shared(() =>
    collect(
      pages("iam:ListGroupsForUser", { UserName }, (response) => response.Groups.map((group) => group.GroupName)),
    ),
  );
  const policies = async () =>
    (
      await Promise.all([policiesOf("User", UserName), ...(await groups()).map((group) => policiesOf("Group", group))])
    ).flat();
  const actions = [
    linkButton("View events", href(["audit"], { attribute: "Username", value: user.UserName })),
    linkButton("Explain access", href(["explain"], { principal: user.Arn })),
  ];
  return page(
    { title: user.UserName, parents: [["Users", href(["users"])]], actions },
    panel(
      { title: "Summary" },
      properties(
        ["ARN", copyable("ARN", user.Arn)],
        ["Created", dateTime(user.CreateDate)],
        ["Groups", lazy(groups().then(chips))],
        ["MFA", lazy(mfaStatus(UserName))],
        ["Password", lazy(passwordStatus(UserName))],
      ),
    ),
    tabs(
      ["permissions", "Permissions", () => policiesPanel(user, policies)],
      ["credentials", "Security credentials", () => credentials(UserName)],
      ["tags", "Tags", () => tagsPanel(user.Tags)],
    ),
  );
}

/** @param {string} name */
async function mfaStatus(name) {
  return (await mfaDevices(name)).length > 0 ? status("success", "Enabled") : muted("None");
}

/** @param {string} UserName */
async function passwordStatus(UserName) {
  return (await optional(call("iam:GetLoginProfile", { UserName }), /^NoSuchEntity/)) ? "Set" : muted("None");
}

/** @param {string} name */
function credentials(name) {
  const keys = async () =>
    table(
      "Access keys",
      [
        ["Access key ID", (key) => mono(key.AccessKeyId)],
        ["Status", (key) => stateBadge(key.Status)],
        ["Created", (key) => dateTime(key.CreateDate)],
      ],
      await accessKeys(name),
      emptyState("No access keys"),
    );
  const devices = async () =>
    table(
      "MFA devices",
      [
        ["Identifier", (device) => mono(device.SerialNumber)],
        ["Enabled", (device) => dateTime(device.EnableDate)],
      ],
      await mfaDevices(name),
      emptyState("No MFA devices"),
    );
  return [panel({ title: "Access keys" }, loaded(keys)), panel({ title: "MFA devices" }, loaded(devices))];
}
