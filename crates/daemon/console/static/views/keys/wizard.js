// Creates a key in five steps. Nothing changes before the last, and the lockout safety check is never bypassed.

import { call } from "../../api/client.js";
import { isLockout } from "../../api/error.js";
import { href, route } from "../../app/router.js";
import { button, rowButton } from "../../ui/buttons.js";
import { chips, note, notice, page, properties } from "../../ui/content.js";
import { commandPreview } from "../../ui/dialog.js";
import { fill, h } from "../../ui/dom.js";
import { editor, field, input, optionalLabel, showError } from "../../ui/fields.js";
import { parseJsonInput } from "../../ui/form.js";
import { InputError } from "../../ui/problem.js";
import { wizard } from "../../ui/wizard.js";
import { aliasField } from "./aliases.js";
import { configureStep } from "./configure.js";
import { createKey } from "./create.js";
import { ORIGIN_LABELS, USAGE_LABELS, shortAlias } from "./key.js";
import { permissionsSummary } from "./policy-tab.js";
import { buildPolicy, parsePolicy } from "./policy.js";
import { permissionFields } from "./principals.js";
import { tagEditor } from "./tags.js";

const ADMINISTRATORS_STEP = 2;

export function createKeyWizard() {
  const { region } = route();
  const kind = configureStep();
  const labels = labelsStep();
  const permissions = permissionFields({ administrators: [], canDelete: true, users: [] });
  const policy = policyReview(
    () => buildPolicy(kind.value(), permissions.value()),
    () => summarize(),
  );
  const summary = h("div", { class: "stack" });
  const command = h("div");
  const request = () => ({ ...kind.value(), ...labels.value(), Policy: policy.value() });

  const summarize = () => fill(summary, reviewSummary(labels.alias(), request(), steps.goTo));

  function enterReview() {
    policy.update();
    summarize();
    fill(
      command,
      commandPreview(() => [
        { operation: "kms:CreateKey", input: request() },
        { operation: "kms:CreateAlias", input: { AliasName: labels.alias(), TargetKeyId: "KEY_ID" } },
      ]),
    );
  }

  async function finish() {
    parseJsonInput("policy", policy.value());
    const followUp = await createKey(request(), labels.alias(), region).catch((error) => {
      if (!isLockout(error)) throw error;
      steps.goTo(ADMINISTRATORS_STEP);
      throw new InputError("This policy would lock you out", `${error.message} Add yourself as a key administrator.`);
    });
    if (followUp) fill(body, followUp);
    followUp?.querySelector("input")?.focus();
  }

  const steps = wizard(
    [
      { title: "Configure key", content: kind.element },
      { title: "Add labels", content: labels.element, canLeave: labels.check },
      { title: "Define key administrative permissions", content: permissions.administrators },
      { title: "Define key usage permissions", content: permissions.users },
      { title: "Review", content: [summary, policy.element, command], onEnter: enterReview },
    ],
    href(["keys"]),
    finish,
  );
  const body = h("div", {}, steps.element);
  return page({ title: "Create key", parents: [["Customer managed keys", href(["keys"])]] }, body);
}

function labelsStep() {
  const alias = aliasField();
  const description = input();
  const tags = tagEditor();

  /** If the caller may not describe the alias's key, CreateAlias reports the conflict instead. */
  async function isAliasFree() {
    const name = alias.value();
    const isTaken = await call("kms:DescribeKey", { KeyId: name }).then(
      () => true,
      () => false,
    );
    if (isTaken && name === alias.value()) {
      showError(alias.control, `The alias ${shortAlias(name)} is already in use. Choose another name.`);
    }
    return !isTaken;
  }

  async function check() {
    tags.value();
    const isFree = await isAliasFree();
    if (!isFree) alias.control.focus();
    return isFree;
  }

  alias.control.addEventListener("change", () => alias.control.checkValidity() && isAliasFree());
  return {
    element: [
      alias.element,
      field(optionalLabel("Description"), description),
      h("fieldset", {}, h("legend", {}, optionalLabel("Tags")), tags.element),
    ],
    alias: alias.value,
    value: () => ({
      Description: description.value || undefined,
      Tags: tags.value().length > 0 ? tags.value() : undefined,
    }),
    check,
  };
}

/**
 * The editable policy. It follows the earlier steps until the user edits it.
 * @param {() => string} generate
 * @param {() => void} onChange
 */
function policyReview(generate, onChange) {
  const control = editor("");
  control.addEventListener("input", onChange);
  const warning = h(
    "div",
    { hidden: true },
    notice(
      "warning",
      "Your edits to the policy are kept",
      "The policy below applies. It does not include your later changes in the earlier steps.",
      h("div", { class: "actions" }, button("Discard edits", reset)),
    ),
  );
  let generated = "";

  function reset() {
    control.value = generated = generate();
    warning.hidden = true;
    onChange();
  }

  function update() {
    if (control.value === generated) reset();
    else warning.hidden = generate() === generated;
  }

  const hint =
    "You can edit the policy. Its first statement lets the account's IAM policies allow other principals too.";
  return { element: [warning, field("Key policy", control, hint)], update, value: () => control.value };
}

/**
 * @param {string} alias
 * @param {import("./policy.js").KeyKind & ReturnType<ReturnType<typeof labelsStep>["value"]> & { Policy: string }} key
 * @param {(step: number) => void} goTo
 */
function reviewSummary(alias, key, goTo) {
  const permissions = parsePolicy(key, key.Policy);
  const configuration = properties(
    ["Key spec", key.KeySpec],
    ["Key usage", USAGE_LABELS[key.KeyUsage]],
    ["Origin", ORIGIN_LABELS[key.Origin]],
    ["Regionality", key.MultiRegion ? "Multi-Region" : "Single Region"],
  );
  const tags = (key.Tags ?? []).map((tag) => `${tag.TagKey} = ${tag.TagValue}`);
  const labels = properties(["Alias", shortAlias(alias)], ["Description", key.Description], ["Tags", chips(tags)]);
  const sections = {
    "Key configuration": configuration,
    Labels: labels,
    Permissions: permissions
      ? permissionsSummary(permissions)
      : note("You have edited the policy, so only its text below shows who gets access."),
  };
  return Object.entries(sections).map(([title, content], step) =>
    h(
      "div",
      { class: "review" },
      h("h3", {}, title),
      rowButton("Edit", title.toLowerCase(), () => goTo(step)),
      content,
    ),
  );
}
