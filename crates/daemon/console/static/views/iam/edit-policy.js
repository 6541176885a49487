// The editors of inline, trust and managed policies.

import { sendChange } from "../../api/changes.js";
import { call } from "../../api/client.js";
import { optional } from "../../api/error.js";
import { endRoleSessions } from "../../api/sessions.js";
import { href, parameter } from "../../app/router.js";
import { linkButton, submitButton } from "../../ui/buttons.js";
import { card, notice, page } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { checkbox } from "../../ui/fields.js";
import { form, protectInput } from "../../ui/form.js";
import { reviewPolicy } from "../policy-review.js";
import { breadthWarning, documentField } from "./document.js";
import { SECTIONS, entityParents, nameField } from "./entity.js";
import { isAwsManaged, readInline, readManaged } from "./policies.js";
import { versionLimitPanel } from "./policy-versions.js";

/**
 * Edits the policy that the parameter `name` names, or a new one.
 * @param {import("./entity.js").Kind} kind
 * @param {string} owner
 */
export async function inlinePolicyPage(kind, owner) {
  const existing = parameter("name");
  const opened = existing && (await readInline(kind, owner, existing));
  const [name, policy] = [nameField("Policy name", 128, existing), documentField("permissions", opened)];
  const header = {
    title: existing ? `Edit inline policy ${existing}` : "Create inline policy",
    parents: entityParents(kind, owner),
  };
  return editorPage(header, href([SECTIONS[kind], owner]), card(!existing && name.element, policy.element), () => {
    const [PolicyName, PolicyDocument] = [name.value(), policy.value()];
    return {
      subject: "inline policy",
      opened,
      edited: PolicyDocument,
      read: async () => (await optional(readInline(kind, owner, PolicyName), /^NoSuchEntity/)) ?? "",
      change: { operation: `iam:Put${kind}Policy`, input: { [`${kind}Name`]: owner, PolicyName, PolicyDocument } },
    };
  });
}

/** @param {string} RoleName */
export async function trustPolicyPage(RoleName) {
  const read = async () => decodeURIComponent((await call("iam:GetRole", { RoleName })).Role.AssumeRolePolicyDocument);
  const opened = await read();
  const policy = documentField("trust", opened);
  const header = { title: "Edit trust policy", parents: entityParents("Role", RoleName) };
  const end = checkbox("If this removes or changes any trust, end all current sessions of the role", { checked: true });
  return editorPage(header, href(["roles", RoleName], { tab: "trust" }), card(policy.element, end.element), () => {
    const input = { RoleName, PolicyDocument: policy.value() };
    /** @type {Change} */
    const change = { operation: "iam:UpdateAssumeRolePolicy", input };
    async function send() {
      const isEnding = end.control.checked && withdrawsTrust(await read(), input.PolicyDocument);
      await sendChange(change);
      const warning = isEnding && (await endRoleSessions(RoleName));
      return warning ? `Saved the trust policy. ${warning}` : undefined;
    }
    return { subject: "trust policy", opened, edited: input.PolicyDocument, read, change, send };
  });
}

/**
 * Returns false if the new policy has each Allow of the old one, and no further Deny.
 * @param {string} before
 * @param {string} after
 */
function withdrawsTrust(before, after) {
  /** Returns one text for each principal of each statement. @type {(policy: string, effect: string) => string[]} */
  const entries = (policy, effect) =>
    [JSON.parse(policy).Statement ?? []]
      .flat()
      .filter(({ Effect }) => Effect === effect)
      .flatMap(({ Principal = "*", NotPrincipal, Action, NotAction, Condition }) =>
        Object.entries(Principal)
          .flatMap(([type, names]) => [names].flat().map((name) => [type, name]))
          .map((principal) => JSON.stringify([principal, NotPrincipal, [Action].flat(), NotAction, Condition])),
      );
  /** @type {(one: string[], other: string[]) => boolean} */
  const exceeds = (one, other) => one.some((entry) => !other.includes(entry));
  return (
    exceeds(entries(before, "Allow"), entries(after, "Allow")) ||
    exceeds(entries(after, "Deny"), entries(before, "Deny"))
  );
}

/** @param {string} PolicyArn */
export async function managedPolicyEditor(PolicyArn) {
  const back = href(["policies", PolicyArn]);
  /** @type {[string, string][]} */
  const parents = [
    ["Policies", href(["policies"])],
    [PolicyArn.split("/").at(-1) ?? "", back],
  ];
  const header = { title: "Edit policy", parents };
  if (isAwsManaged(PolicyArn)) return page(header, notice("info", "An AWS managed policy cannot be changed"));
  const opened = await readManaged(PolicyArn);
  const policy = documentField("permissions", opened);
  return editorPage(header, back, [card(policy.element), await versionLimitPanel(PolicyArn)], () => ({
    subject: "policy",
    opened,
    edited: policy.value(),
    read: () => readManaged(PolicyArn),
    change: {
      operation: "iam:CreatePolicyVersion",
      input: { PolicyArn, PolicyDocument: policy.value(), SetAsDefault: true },
    },
  }));
}

/**
 * @param {import("../../ui/content.js").PageHeader} header
 * @param {string} back
 * @param {Child} content
 * @param {() => Omit<Parameters<typeof reviewPolicy>[0], "back">} edit
 */
function editorPage(header, back, content, edit) {
  const editing = form({
    content,
    actions: [linkButton("Cancel", back, "plain"), submitButton("Review changes")],
    submit() {
      const review = edit();
      return reviewPolicy({ ...review, back, warning: breadthWarning(review.edited) });
    },
  });
  return page(header, h("div", { class: "narrow" }, protectInput(editing)));
}
