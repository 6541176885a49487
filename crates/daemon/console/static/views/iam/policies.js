// The policies of a user, group or role. A policy's document is requested when the user opens it.

import { call } from "../../api/client.js";
import { collect, concatPages, pages } from "../../api/pages.js";
import { allows, arnOf } from "../../app/offers.js";
import { may } from "../../app/own-access.js";
import { href } from "../../app/router.js";
import { button, link, linkButton, rowButton } from "../../ui/buttons.js";
import { codeBlock, emptyState, panel } from "../../ui/content.js";
import { confirmChange, openDialog } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { indentJson } from "../../ui/format.js";
import { lazy, loaded } from "../../ui/loading.js";
import { picker } from "../../ui/picker.js";
import { rowActions, table } from "../../ui/table.js";
import { policyPages, suggestions } from "./directory.js";
import { SECTIONS, confirmRemoval } from "./entity.js";

/** @typedef {import("./entity.js").Kind} Kind */

/**
 * @typedef {object} Policy
 * @property {string} name
 * @property {string} [arn] Absent for an inline policy.
 * @property {{ kind: Kind, name: string }} [owner] Absent for a permissions boundary.
 * @property {() => Promise<string>} read
 */

const REMOVAL = "Its permissions and its denials no longer apply to";

/** @param {string} arn */
export const isAwsManaged = (arn) => arn.includes("::aws:");

/** @param {string} arn */
const managedType = (arn) => (isAwsManaged(arn) ? "AWS managed" : "Customer managed");

/** @param {string} PolicyArn */
export async function readManaged(PolicyArn) {
  const { Policy } = await call("iam:GetPolicy", { PolicyArn });
  const { PolicyVersion } = await call("iam:GetPolicyVersion", { PolicyArn, VersionId: Policy.DefaultVersionId });
  return decodeURIComponent(PolicyVersion.Document);
}

/**
 * @param {Kind} kind
 * @param {string} owner
 * @param {string} PolicyName
 */
export async function readInline(kind, owner, PolicyName) {
  const { PolicyDocument } = await call(`iam:Get${kind}Policy`, { [`${kind}Name`]: owner, PolicyName });
  return decodeURIComponent(PolicyDocument);
}

/**
 * @param {Kind} kind
 * @param {string} ownerName
 * @returns {Promise<Policy[]>}
 */
export async function policiesOf(kind, ownerName) {
  const input = { [`${kind}Name`]: ownerName };
  const owner = { kind, name: ownerName };
  const [attached, inline] = await Promise.all([
    collect(pages(`iam:ListAttached${kind}Policies`, input, (page) => page.AttachedPolicies)),
    collect(pages(`iam:List${kind}Policies`, input, (page) => page.PolicyNames)),
  ]);
  return [
    ...attached.map(({ PolicyArn }) => ({ ...managed(PolicyArn), owner })),
    ...inline.map((name) => ({ name, owner, read: () => readInline(kind, ownerName, name) })),
  ];
}

/**
 * @param {Kind} kind
 * @param {string} name
 * @param {() => Promise<Policy[]>} list
 * @param {Identity["PermissionsBoundary"]} [boundary]
 */
export function policiesPanel(kind, name, list, boundary) {
  /** @param {Policy} policy */
  function attachment({ owner }) {
    if (!owner) return "Permissions boundary";
    return owner.kind === kind ? "Directly" : link(`Group ${owner.name}`, href(["groups", owner.name]));
  }
  const content = loaded(async () =>
    table(
      "Permissions policies",
      [
        ["Policy name", (policy) => lazy(nameCell(policy))],
        ["Type", ({ arn }) => (arn ? link(managedType(arn), href(["policies", arn])) : "Inline")],
        ["Attached", attachment],
        ["Actions", (policy) => policy.owner?.kind === kind && policyActions(kind, name, policy), "shrink"],
      ],
      [...(await list()), ...(boundary ? [managed(boundary.PermissionsBoundaryArn)] : [])],
      emptyState("No policies", "Resource policies and grants can still allow access."),
    ),
  );
  const actions = [
    linkButton("Create inline policy", href([SECTIONS[kind], name, "policy"])),
    may(`iam:Attach${kind}Policy`) && button("Attach policy", () => attach(kind, name)),
  ];
  return panel({ title: "Permissions policies", actions }, content);
}

/** The name opens the document, if the person may read it. @param {Policy} policy */
async function nameCell(policy) {
  const { name, arn = "", owner } = policy;
  const isReadable = await (arn || !owner
    ? allows("iam:GetPolicyVersion", arn)
    : allows(`iam:Get${owner.kind}Policy`, arnOf(SECTIONS[owner.kind], owner.name)));
  return isReadable ? rowButton(name, "policy", () => showPolicy(policy)) : name;
}

/** @param {Pick<Policy, "name" | "read">} policy */
export function showPolicy({ name, read }) {
  openDialog(name, () => loaded(async () => codeBlock("policy document", indentJson(await read()))));
}

/**
 * @param {string} arn
 * @returns {Policy}
 */
function managed(arn) {
  return { name: arn.split("/").at(-1) ?? "", arn, read: () => readManaged(arn) };
}

/**
 * @param {Kind} kind
 * @param {string} owner
 * @param {Policy} policy
 */
function policyActions(kind, owner, { name, arn }) {
  const input = { [`${kind}Name`]: owner };
  if (arn) {
    return (
      may(`iam:Detach${kind}Policy`) &&
      rowButton("Detach", name, () =>
        confirmRemoval(
          "Detach policy",
          `${name} is detached. ${REMOVAL} ${owner}.`,
          { operation: `iam:Detach${kind}Policy`, input: { ...input, PolicyArn: arn } },
          `Detached ${name}.`,
        ),
      )
    );
  }
  const remove = () =>
    confirmRemoval(
      "Delete inline policy",
      `${name} is deleted, and you cannot restore it. ${REMOVAL} ${owner}.`,
      { operation: `iam:Delete${kind}Policy`, input: { ...input, PolicyName: name } },
      `Deleted ${name}.`,
    );
  const address = href([SECTIONS[kind], owner, "policy"], { name });
  return rowActions(
    may(`iam:Put${kind}Policy`) && h("a", { href: address, "aria-label": `Edit ${name}` }, "Edit"),
    may(`iam:Delete${kind}Policy`) && rowButton("Delete", name, remove),
  );
}

/**
 * @param {Kind} kind
 * @param {string} owner
 */
function attach(kind, owner) {
  const suggest = suggestions(
    () => concatPages(policyPages("Local"), policyPages("AWS")),
    ({ PolicyName, Arn }) => ({ name: PolicyName, value: Arn, detail: managedType(Arn) }),
  );
  const policy = picker("Policy ARN", "Type part of a name and select a policy, or enter its ARN.", suggest, {
    pattern: "arn:.+:policy/.+",
    "data-invalid": "Select a policy, or enter its ARN.",
  });
  confirmChange({
    title: `Attach a policy to ${owner}`,
    content: policy.element,
    confirm: "Attach policy",
    changes: () => [
      { operation: `iam:Attach${kind}Policy`, input: { [`${kind}Name`]: owner, PolicyArn: policy.value() } },
    ],
    success: "Attached the policy.",
  });
}
