// IAM roles and their policies.

import { call } from "../../api/client.js";
import { switchRole } from "../../app/account-menu.js";
import { resourceLink } from "../../app/links.js";
import { may } from "../../app/own-access.js";
import { href } from "../../app/router.js";
import { button, link, linkButton } from "../../ui/buttons.js";
import { card, chips, codeBlock, copyable, emptyState, page, panel, properties } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { searchableTable } from "../../ui/filters.js";
import { date, dateTime, duration, indentJson } from "../../ui/format.js";
import { tabs } from "../../ui/tabs.js";
import { principalAccessTab } from "../access/principal.js";
import { allowedPrincipals } from "../access/statements.js";
import { tagsPanel } from "../tags.js";
import { deleteRole } from "./deletion.js";
import { rolePages } from "./directory.js";
import { policiesOf, policiesPanel } from "./policies.js";
import { revokeSessions, roleLastUsed } from "./sessions.js";

export function roleList() {
  const list = searchableTable({
    label: "Roles",
    searchLabel: "Search roles",
    columns: [
      ["Role name", (role) => [link(role.RoleName, href(["roles", role.RoleName])), h("small", {}, role.Description)]],
      ["Path", (role) => role.Path],
      ["Trusted entities", trustedEntities],
      ["Created", (role) => date(role.CreateDate)],
    ],
    source: rolePages,
    text: (role) => role.Path + role.RoleName,
    empty: () => emptyState("No roles"),
  });
  return page(
    {
      title: "Roles",
      description: "IAM roles of this account.",
      actions: linkButton("Create role", `${href(["roles"])}?create`, "primary"),
    },
    card(list.element),
  );
}

/** @param {string} RoleName */
export async function rolePage(RoleName) {
  const { Role: role } = await call("iam:GetRole", { RoleName });
  const actions = [
    linkButton("Explain access", href(["explain"], { principal: role.Arn })),
    may("sts:AssumeRole") && button("Switch to this role", () => switchRole(role.Arn)),
    may("iam:PutRolePolicy") && button("Revoke sessions", () => revokeSessions(role)),
    may("iam:DeleteRole") && button("Delete role", () => deleteRole(role)),
  ];
  return page(
    { title: role.RoleName, parents: [["Roles", href(["roles"])]], description: role.Description, actions },
    panel(
      { title: "Summary" },
      properties(
        ["ARN", copyable("ARN", role.Arn)],
        ["Created", dateTime(role.CreateDate)],
        ["Last used", roleLastUsed(role)],
        ["Maximum session duration", role.MaxSessionDuration && duration(Number(role.MaxSessionDuration))],
      ),
    ),
    tabs(
      [
        "permissions",
        "Permissions",
        () => policiesPanel("Role", RoleName, () => policiesOf("Role", RoleName), role.PermissionsBoundary),
      ],
      ["trust", "Trust relationships", () => trustPanel(role)],
      principalAccessTab(`role/${role.RoleName}`),
      ["tags", "Tags", () => tagsPanel(role.Tags)],
    ),
  );
}

/** @param {Role} role */
function trustPanel({ RoleName, AssumeRolePolicyDocument }) {
  return panel(
    { title: "Trust policy", actions: linkButton("Edit trust policy", href(["roles", RoleName, "trust"])) },
    codeBlock("trust policy", indentJson(decodeURIComponent(AssumeRolePolicyDocument))),
  );
}

/** @param {Role} role */
function trustedEntities(role) {
  const principals = allowedPrincipals(decodeURIComponent(role.AssumeRolePolicyDocument)).map(
    ({ principal }) => principal,
  );
  return chips([...new Set(principals)].map(resourceLink));
}
