// Shows a key policy as key administrators and key users, and as JSON.

import { resourceLink } from "../../app/links.js";
import { href } from "../../app/router.js";
import { linkButton } from "../../ui/buttons.js";
import { chips, codeBlock, note, panel, properties } from "../../ui/content.js";
import { indentJson } from "../../ui/format.js";
import { deletedPrincipals, deletedPrincipalsNotice } from "./deleted-principals.js";
import { readPolicy } from "./key.js";
import { parsePolicy } from "./policy.js";

/**
 * @param {string} KeyId
 * @param {Key} [key] Absent if the caller may not describe the key.
 */
export async function policyTab(KeyId, key) {
  const policy = await readPolicy(KeyId);
  const permissions = key && parsePolicy(key, policy);
  const isCustomerKey = key?.KeyManager === "CUSTOMER";
  const edit = isCustomerKey && linkButton("Edit key policy", href(["keys", key.KeyId, "policy"]));
  return panel(
    {
      title: "Key policy",
      description: "IAM policies and grants can allow more than this policy does.",
      actions: edit,
    },
    deletedPrincipalsNotice(deletedPrincipals(policy)),
    permissions
      ? permissionsSummary(permissions)
      : isCustomerKey && note("This policy has custom statements, so it is shown only as JSON."),
    codeBlock("key policy", indentJson(policy)),
  );
}

/** @param {import("./policy.js").Permissions} permissions */
export function permissionsSummary({ administrators, canDelete, users }) {
  return properties(
    ["Key administrators", chips(administrators.map(resourceLink)) || "None"],
    administrators.length > 0 && [
      "Key deletion",
      canDelete ? "Allowed to administrators" : "Not allowed by this policy",
    ],
    ["Key users", chips(users.map(resourceLink)) || "None"],
  );
}
