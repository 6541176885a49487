// The grants of a key.

import { resourceLink } from "../../app/links.js";
import { may } from "../../app/own-access.js";
import { isExact, principalArn } from "../../app/principals.js";
import { button, rowButton } from "../../ui/buttons.js";
import { chips, emptyState, lines, mono, note, panel, properties } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { checkbox, field, input, optionalLabel, pairEditor } from "../../ui/fields.js";
import { searchableTable } from "../../ui/filters.js";
import { date } from "../../ui/format.js";
import { InputError } from "../../ui/problem.js";
import { cryptographicOperations, grantPages, isAsymmetric, isSymmetric } from "./key.js";

/** @param {Grant} grant */
const granteeOf = (grant) => grant.GranteePrincipal ?? grant.GranteeServicePrincipal ?? "";

/**
 * @param {string} KeyId
 * @param {Key} [key] Absent if the caller may not describe the key.
 */
export function grantsTab(KeyId, key) {
  const isCustomerKey = key?.KeyManager === "CUSTOMER";
  /** @type {import("../../ui/table.js").Column<Grant>[]} */
  const columns = [
    [
      "Grant",
      (grant) => [grant.Name, h("small", { class: "mono", title: grant.GrantId }, `${grant.GrantId.slice(0, 12)}…`)],
      "nowrap",
    ],
    ["Grantee", (grant) => resourceLink(granteeOf(grant))],
    ["Operations", (grant) => chips(grant.Operations)],
    ["Constraints", constraints],
    ["Created", (grant) => date(grant.CreationDate)],
  ];
  if (isCustomerKey && may("kms:RevokeGrant")) {
    columns.push([
      "Actions",
      (grant) => rowButton("Revoke", grant.Name || grant.GrantId, () => revoke(KeyId, grant)),
      "shrink",
    ]);
  }
  const list = searchableTable({
    label: "Grants",
    searchLabel: "Search grants",
    columns,
    source: () => grantPages(KeyId),
    text: (grant) => [grant.Name, grant.GrantId, granteeOf(grant)].join("\n"),
    empty: () => emptyState("No grants"),
  });
  const create =
    isCustomerKey &&
    key.KeyState === "Enabled" &&
    may("kms:CreateGrant") &&
    button("Create grant", () => createGrant(key));
  return panel(
    { title: "Grants", description: "A grant allows operations in addition to the key policy.", actions: create },
    list.element,
  );
}

/** @param {Grant} grant */
function constraints({ Constraints = {} }) {
  /** @type {(label: string, context?: Record<string, string>) => Child} */
  const pairs = (label, context) =>
    context && [h("small", {}, label), chips(Object.entries(context).map((pair) => pair.join(" = ")))];
  return lines(
    [
      pairs("Encryption context includes", Constraints.EncryptionContextSubset),
      pairs("Encryption context equals", Constraints.EncryptionContextEquals),
      Constraints.SourceArn && [h("small", {}, "Source ARN"), Constraints.SourceArn],
    ].filter(Boolean),
  );
}

/** @param {Key} key */
function createGrant(key) {
  const grantee = input({ required: true });
  const name = input();
  const offered = [
    ...cryptographicOperations(key),
    ...(isAsymmetric(key) ? ["GetPublicKey"] : []),
    "DescribeKey",
    "CreateGrant",
    "RetireGrant",
  ];
  const boxes = offered.map((operation) => checkbox(operation, { value: operation }));
  const context = pairEditor(["Context key", "Context value"], "Require encryption context");
  /** @returns {Change[]} */
  function changes() {
    const Operations = boxes.filter(({ control }) => control.checked).map(({ control }) => control.value);
    if (Operations.length === 0) throw new InputError("No operation is selected", "Select at least one operation.");
    const pairs = context.value();
    if (new Map(pairs).size < pairs.length) throw new InputError("A context key is repeated", "Enter each key once.");
    const Constraints = pairs.length > 0 ? { EncryptionContextSubset: Object.fromEntries(pairs) } : undefined;
    return [
      {
        operation: "kms:CreateGrant",
        input: {
          KeyId: key.Arn,
          // Only the preview of the command can still have a name.
          GranteePrincipal: isExact(grantee.value.trim()) ? grantee.value.trim() : "GRANTEE_ARN",
          Operations,
          Constraints,
          Name: name.value || undefined,
        },
      },
    ];
  }
  confirmChange({
    title: "Create grant",
    content: [
      field("Grantee principal", grantee, "The name or ARN of a user or role, or an account ID."),
      field(optionalLabel("Grant name"), name),
      h(
        "fieldset",
        {},
        h("legend", {}, "Operations"),
        h(
          "div",
          { class: "checkboxes" },
          boxes.map((box) => box.element),
        ),
      ),
      isSymmetric(key) && context.element,
    ],
    confirm: "Create grant",
    prepare: async () => (grantee.value = await principalArn(grantee.value.trim())),
    changes,
    success: "Created the grant.",
  });
}

/**
 * @param {string} KeyId
 * @param {Grant} grant
 */
function revoke(KeyId, grant) {
  confirmChange({
    title: "Revoke grant",
    content: [
      properties(["Grantee", mono(granteeOf(grant))], ["Operations", chips(grant.Operations)]),
      note("The grantee loses these permissions immediately, unless a policy or another grant allows them."),
    ],
    confirm: "Revoke grant",
    variant: "danger",
    changes: () => [{ operation: "kms:RevokeGrant", input: { KeyId, GrantId: grant.GrantId } }],
    success: "Revoked the grant.",
  });
}
