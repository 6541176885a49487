// Managed policies: their list, their page and their creation.

import { call } from "../../api/client.js";
import { pages } from "../../api/pages.js";
import { may } from "../../app/own-access.js";
import { href, navigate } from "../../app/router.js";
import { button, link, linkButton } from "../../ui/buttons.js";
import { card, codeBlock, copyable, emptyState, note, page, panel, properties } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { confirmationField } from "../../ui/fields.js";
import { searchableTable, selectFilter } from "../../ui/filters.js";
import { date, dateTime, indentJson } from "../../ui/format.js";
import { pagedTable } from "../../ui/table.js";
import { tabs } from "../../ui/tabs.js";
import { policyPages } from "./directory.js";
import { SECTIONS } from "./entity.js";
import { isAwsManaged, readManaged } from "./policies.js";
import { versionsPanel } from "./policy-versions.js";

export function policyList() {
  const scope = selectFilter(
    "Policy type",
    "scope",
    [
      ["Local", "Customer managed"],
      ["AWS", "AWS managed"],
    ],
    () => list.refresh(),
  );
  /** @type {ReturnType<typeof searchableTable>} */
  const list = searchableTable({
    label: "Policies",
    searchLabel: "Search policies",
    columns: [
      ["Policy name", (policy) => link(policy.PolicyName, href(["policies", policy.Arn]))],
      ["Attachments", (policy) => policy.AttachmentCount],
      ["Last changed", (policy) => date(policy.UpdateDate)],
    ],
    source: () => policyPages(scope.value),
    text: (policy) => policy.PolicyName,
    toolbar: scope,
    empty: () => emptyState("No policies"),
  });
  return page(
    {
      title: "Policies",
      description: "Managed policies, which you can attach to several users, groups and roles.",
      actions: linkButton("Create policy", `${href(["policies"])}?create`, "primary"),
    },
    card(list.element),
  );
}

/** @param {string} PolicyArn */
export async function policyPage(PolicyArn) {
  const { Policy: policy } = await call("iam:GetPolicy", { PolicyArn });
  const actions = !isAwsManaged(PolicyArn) && [
    linkButton("Edit policy", href(["policies", PolicyArn, "edit"])),
    may("iam:DeletePolicy") && button("Delete policy", () => deletePolicy(policy)),
  ];
  const permissions = async () =>
    panel({ title: "Policy document" }, codeBlock("policy document", indentJson(await readManaged(PolicyArn))));
  return page(
    { title: policy.PolicyName, parents: [["Policies", href(["policies"])]], description: policy.Description, actions },
    panel(
      { title: "Summary" },
      properties(["ARN", copyable("ARN", policy.Arn)], ["Last changed", dateTime(policy.UpdateDate)]),
    ),
    tabs(
      ["permissions", "Permissions", permissions],
      may("iam:ListEntitiesForPolicy") && ["entities", "Used by", () => entitiesPanel(PolicyArn)],
      may("iam:ListPolicyVersions") && ["versions", "Versions", () => versionsPanel(PolicyArn)],
    ),
  );
}

/** @param {ManagedPolicy} policy */
function deletePolicy({ Arn, PolicyName }) {
  confirmChange({
    title: "Delete policy",
    content: [
      note("First detach it, and delete its other versions. You cannot undo a deletion."),
      confirmationField("Confirm the name", PolicyName),
    ],
    confirm: "Delete policy",
    variant: "danger",
    changes: () => [{ operation: "iam:DeletePolicy", input: { PolicyArn: Arn } }],
    success: `Deleted ${PolicyName}.`,
    then: () => navigate(href([SECTIONS.Policy])),
  });
}

/** @param {string} PolicyArn */
function entitiesPanel(PolicyArn) {
  const source = () =>
    pages("iam:ListEntitiesForPolicy", { PolicyArn }, (response) => [
      ...response.PolicyUsers.map(({ UserName }) => ({ name: UserName, type: "User", section: SECTIONS.User })),
      ...response.PolicyGroups.map(({ GroupName }) => ({ name: GroupName, type: "Group", section: SECTIONS.Group })),
      ...response.PolicyRoles.map(({ RoleName }) => ({ name: RoleName, type: "Role", section: SECTIONS.Role })),
    ]);
  const list = pagedTable({
    label: "Used by",
    columns: [
      ["Name", ({ name, section }) => link(name, href([section, name]))],
      ["Type", ({ type }) => type],
    ],
    source,
    empty: () => emptyState("Not in use"),
  });
  return panel({ title: "Used by" }, list.element);
}
