// The policies of a user, group or role. A policy's document is requested when the user opens it.

import { call } from "../../api/client.js";
import { collect, pages } from "../../api/pages.js";
import { rowButton } from "../../ui/buttons.js";
import { codeBlock, emptyState, panel } from "../../ui/content.js";
import { openDialog } from "../../ui/dialog.js";
import { indentJson } from "../../ui/format.js";
import { loaded } from "../../ui/loading.js";
import { table } from "../../ui/table.js";

/** @typedef {{ name: string, type: string, via: string, read: () => Promise<string> }} Policy */

/**
 * @param {"User" | "Group" | "Role"} kind
 * @param {string} owner
 * @returns {Promise<Policy[]>}
 */
export async function policiesOf(kind, owner) {
  const input = { [`${kind}Name`]: owner };
  const via = kind === "Group" ? `Group ${owner}` : "Directly";
  const [attached, inline] = await Promise.all([
    collect(pages(`iam:ListAttached${kind}Policies`, input, (page) => page.AttachedPolicies)),
    collect(pages(`iam:List${kind}Policies`, input, (page) => page.PolicyNames)),
  ]);
  /** @param {string} PolicyName */
  const readInline = async (PolicyName) =>
    (await call(`iam:Get${kind}Policy`, { ...input, PolicyName })).PolicyDocument;
  return [
    ...attached.map(({ PolicyName, PolicyArn }) => managed(PolicyArn, via, PolicyName)),
    ...inline.map((name) => ({ name, type: "Inline", via, read: () => readInline(name) })),
  ];
}

/**
 * @param {Identity} identity
 * @param {() => Promise<Policy[]>} list
 */
export function policiesPanel({ PermissionsBoundary }, list) {
  const boundary = PermissionsBoundary
    ? [managed(PermissionsBoundary.PermissionsBoundaryArn, "Permissions boundary")]
    : [];
  const content = loaded(async () =>
    table(
      "Permissions policies",
      [
        ["Policy name", (policy) => rowButton(policy.name, "policy", () => showPolicy(policy))],
        ["Type", (policy) => policy.type],
        ["Attached", (policy) => policy.via],
      ],
      [...(await list()), ...boundary],
      emptyState("No policies", "Resource policies and grants can still allow access."),
    ),
  );
  return panel({ title: "Permissions policies" }, content);
}

/**
 * @param {string} subject
 * @param {string} document URL-encoded, as IAM returns it.
 */
export function policyDocument(subject, document) {
  return codeBlock(subject, indentJson(decodeURIComponent(document)));
}

/**
 * @param {string} PolicyArn
 * @param {string} via
 * @returns {Policy}
 */
function managed(PolicyArn, via, name = PolicyArn.split("/").at(-1) ?? "") {
  async function read() {
    const { Policy } = await call("iam:GetPolicy", { PolicyArn });
    return (await call("iam:GetPolicyVersion", { PolicyArn, VersionId: Policy.DefaultVersionId })).PolicyVersion
      .Document;
  }
  return { name, type: PolicyArn.includes("::aws:") ? "AWS managed" : "Customer managed", via, read };
}

/** @param {Policy} policy */
function showPolicy({ name, read }) {
  openDialog(name, () => loaded(async () => policyDocument("policy document", await read())));
}
