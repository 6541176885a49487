// IAM users, their policies and their credentials.

import { call } from "../../api/client.js";
import { cachePages, collect, pages } from "../../api/pages.js";
import { may } from "../../app/own-access.js";
import { href } from "../../app/router.js";
import { button, link, linkButton } from "../../ui/buttons.js";
import { card, chips, copyable, emptyState, muted, page, panel, properties, status } from "../../ui/content.js";
import { searchableTable } from "../../ui/filters.js";
import { date, dateTime } from "../../ui/format.js";
import { lazy } from "../../ui/loading.js";
import { tabs } from "../../ui/tabs.js";
import { principalAccessTab } from "../access/principal.js";
import { tagsPanel } from "../tags.js";
import { accessKeys, credentialsTab, mfaDevices } from "./credentials.js";
import { deleteUser } from "./deletion.js";
import { userPages } from "./directory.js";
import { membershipPanel } from "./groups.js";
import { reviewRemovedUser } from "./left-behind.js";
import { addUser } from "./new-user.js";
import { policiesOf, policiesPanel } from "./policies.js";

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
      ["Created", (user) => date(user.CreateDate)],
    ],
    source: userPages,
    text: (user) => user.Path + user.UserName,
    empty: () => emptyState("No users"),
  });
  const actions = [
    may("cloudtrail:LookupEvents") && button("Review a removed user", reviewRemovedUser),
    may("iam:CreateUser") && button("Create user", addUser, "primary"),
  ];
  return page({ title: "Users", description: "IAM users of this account.", actions }, card(list.element));
}

/** @param {string} UserName */
export async function userPage(UserName) {
  const { User: user } = await call("iam:GetUser", { UserName });
  const groupNames = cachePages(() =>
    pages("iam:ListGroupsForUser", { UserName }, ({ Groups }) => Groups.map((group) => group.GroupName).sort()),
  );
  const groups = () => collect(groupNames());
  const policies = async () =>
    (
      await Promise.all([policiesOf("User", UserName), ...(await groups()).map((group) => policiesOf("Group", group))])
    ).flat();
  const actions = [
    linkButton("View events", href(["audit"], { principal: user.UserName })),
    linkButton("Explain access", href(["explain"], { principal: user.Arn })),
    may("iam:DeleteUser") && button("Delete user", () => deleteUser(user)),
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
      ),
    ),
    tabs(
      ["permissions", "Permissions", () => policiesPanel("User", UserName, policies, user.PermissionsBoundary)],
      may("iam:ListGroupsForUser") && ["groups", "Groups", () => membershipPanel("Group", groupNames, { UserName })],
      may("iam:ListAccessKeys", "iam:ListMFADevices", "iam:ListSigningCertificates") && [
        "credentials",
        "Security credentials",
        () => credentialsTab(user),
      ],
      principalAccessTab(`user/${user.UserName}`),
      ["tags", "Tags", () => tagsPanel(user.Tags)],
    ),
  );
}

/** @param {string} name */
async function mfaStatus(name) {
  return (await mfaDevices(name)).length > 0 ? status("success", "Enabled") : muted("None");
}
