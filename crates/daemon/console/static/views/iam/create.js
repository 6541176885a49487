// Creates a role or a managed policy, each of which needs a policy document.

import { rootArn } from "../../api/arn.js";
import { href, navigate } from "../../app/router.js";
import { linkButton, submitButton } from "../../ui/buttons.js";
import { card, codeBlock, note, page } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { field, input, optionalLabel } from "../../ui/fields.js";
import { form, protectInput } from "../../ui/form.js";
import { indentJson } from "../../ui/format.js";
import { unknownActions } from "../policy-review.js";
import { breadthWarning, documentField, policyOf } from "./document.js";
import { SECTIONS, nameField } from "./entity.js";

export function createRolePage() {
  const trust = policyOf({ Effect: "Allow", Principal: { AWS: rootArn() }, Action: "sts:AssumeRole" });
  const purpose =
    "The trust policy decides who can assume the role. The one below leaves that to the IAM policies of this account. You add permissions afterwards.";
  return creationPage("Role", documentField("trust", trust), purpose);
}

export function createPolicyPage() {
  return creationPage("Policy", documentField("permissions"), "The policy has no effect until you attach it.");
}

/**
 * @param {"Role" | "Policy"} kind
 * @param {ReturnType<typeof documentField>} policy
 * @param {string} purpose
 */
function creationPage(kind, policy, purpose) {
  const isRole = kind === "Role";
  const [title, list] = [`Create ${kind.toLowerCase()}`, href([SECTIONS[kind]])];
  const [name, description] = [nameField(`${kind} name`, isRole ? 64 : 128), input()];
  async function review() {
    const text = policy.value();
    const request = {
      [`${kind}Name`]: name.value(),
      Description: description.value || undefined,
      [isRole ? "AssumeRolePolicyDocument" : "PolicyDocument"]: text,
    };
    confirmChange({
      title: `${title} ${name.value()}`,
      content: [breadthWarning(text), await unknownActions(text), codeBlock("policy", indentJson(text))],
      confirm: title,
      changes: () => [{ operation: `iam:Create${kind}`, input: request }],
      success: `Created ${name.value()}.`,
      then: (created) => navigate(href([SECTIONS[kind], isRole ? name.value() : created.Policy.Arn])),
    });
  }
  const creation = form({
    content: card(name.element, field(optionalLabel("Description"), description), note(purpose), policy.element),
    actions: [linkButton("Cancel", list, "plain"), submitButton("Review")],
    submit: review,
  });
  return page(
    { title, parents: [[isRole ? "Roles" : "Policies", list]] },
    h("div", { class: "narrow" }, protectInput(creation)),
  );
}
