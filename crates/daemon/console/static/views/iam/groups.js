// IAM groups and their members.

import { call } from "../../api/client.js";
import { arnOf, ifAllowed } from "../../app/offers.js";
import { may } from "../../app/own-access.js";
import { href } from "../../app/router.js";
import { button, link, rowButton } from "../../ui/buttons.js";
import { card, copyable, emptyState, page, panel, properties } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { searchableTable } from "../../ui/filters.js";
import { date, dateTime } from "../../ui/format.js";
import { picker } from "../../ui/picker.js";
import { tabs } from "../../ui/tabs.js";
import { deleteGroup } from "./deletion.js";
import { groupPages, memberPages, suggestions, userPages } from "./directory.js";
import { SECTIONS, confirmRemoval, createGroup } from "./entity.js";
import { policiesOf, policiesPanel } from "./policies.js";

export function groupList() {
  const list = searchableTable({
    label: "Groups",
    searchLabel: "Search groups",
    columns: [
      ["Group name", (group) => link(group.GroupName, href(["groups", group.GroupName]))],
      ["Path", (group) => group.Path],
      ["Created", (group) => date(group.CreateDate)],
    ],
    source: groupPages,
    text: (group) => group.Path + group.GroupName,
    empty: () => emptyState("No groups"),
  });
  return page(
    {
      title: "Groups",
      description: "The policies of a group apply to its users.",
      actions: may("iam:CreateGroup") && button("Create group", createGroup, "primary"),
    },
    card(list.element),
  );
}

/** @param {string} GroupName */
export async function groupPage(GroupName) {
  const { Group: group } = await call("iam:GetGroup", { GroupName, MaxItems: 1 });

  return page(
    {
      title: group.GroupName,
      parents: [["Groups", href(["groups"])]],
      actions: may("iam:DeleteGroup") && button("Delete group", () => deleteGroup(group)),
    },
    panel(
      { title: "Summary" },
      properties(["ARN", copyable("ARN", group.Arn)], ["Created", dateTime(group.CreateDate)]),
    ),
    tabs(
      ["permissions", "Permissions", () => policiesPanel("Group", GroupName, () => policiesOf("Group", GroupName))],
      ["users", "Users", () => membershipPanel("User", () => memberPages(GroupName), { GroupName })],
    ),
  );
}

/**
 * Lists the users of a group, or the groups of a user.
 * @param {"User" | "Group"} kind The kind that is listed.
 * @param {() => AsyncGenerator<string[], string[]>} names
 * @param {{ UserName: string } | { GroupName: string }} owner
 */
export function membershipPanel(kind, names, owner) {
  /** @param {string} name */
  const membership = (name) => ({ ...owner, [`${kind}Name`]: name });
  const addition = kind === "User" ? "Add user" : "Add to group";
  function add() {
    const suggest =
      kind === "User"
        ? suggestions(userPages, ({ UserName }) => ({ name: UserName, value: UserName }))
        : suggestions(groupPages, ({ GroupName }) => ({ name: GroupName, value: GroupName }));
    const other = picker(`${kind} name`, "The user gets the permissions of the group.", suggest);
    confirmChange({
      title: addition,
      content: other.element,
      confirm: addition,
      changes: () => [{ operation: "iam:AddUserToGroup", input: membership(other.value()) }],
      success: "Added the user to the group.",
    });
  }
  /** @param {string} name */
  const remove = (name) =>
    confirmRemoval(
      "Remove from group",
      `${kind} ${name} is removed. The group's policies, including its denials, no longer apply to the user.`,
      { operation: "iam:RemoveUserFromGroup", input: membership(name) },
      "Removed the user from the group.",
    );
  // Both changes need a permission on the group.
  const groupArn = (name = "*") => arnOf("groups", "GroupName" in owner ? owner.GroupName : name);
  const list = searchableTable({
    label: `${kind}s`,
    searchLabel: `Search ${SECTIONS[kind]}`,
    columns: [
      [`${kind} name`, (name) => link(name, href([SECTIONS[kind], name]))],
      [
        "Actions",
        (name) =>
          ifAllowed(
            rowButton("Remove", name, () => remove(name)),
            "iam:RemoveUserFromGroup",
            groupArn(name),
          ),
        "shrink",
      ],
    ],
    source: names,
    text: (name) => name,
    empty: () => emptyState(`No ${SECTIONS[kind]}`),
  });
  return panel(
    { title: `${kind}s`, actions: ifAllowed(button(addition, add), "iam:AddUserToGroup", groupArn()) },
    list.element,
  );
}
