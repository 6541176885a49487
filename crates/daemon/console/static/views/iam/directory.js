// The account's IAM entities. IAM returns them in no particular order, so each page is sorted by name.

import { collect, pages } from "../../api/pages.js";
import { matches } from "../../ui/filters.js";
import { shared } from "../../ui/loading.js";

const PAGE = { MaxItems: 1000 };

export function userPages() {
  return pages("iam:ListUsers", PAGE, ({ Users }) => Users.toSorted((a, b) => a.UserName.localeCompare(b.UserName)));
}

export function rolePages() {
  return pages("iam:ListRoles", PAGE, ({ Roles }) => Roles.toSorted((a, b) => a.RoleName.localeCompare(b.RoleName)));
}

export function groupPages() {
  return pages("iam:ListGroups", PAGE, ({ Groups }) =>
    Groups.toSorted((a, b) => a.GroupName.localeCompare(b.GroupName)),
  );
}

/** @param {string} Scope "Local" or "AWS". */
export function policyPages(Scope) {
  return pages("iam:ListPolicies", { ...PAGE, Scope }, ({ Policies }) =>
    Policies.toSorted((a, b) => a.PolicyName.localeCompare(b.PolicyName)),
  );
}

/**
 * Returns a picker's source, which reads the list once unless that fails.
 * @template T
 * @param {() => AsyncGenerator<T[], T[]>} list
 * @param {(item: T) => import("../../ui/picker.js").Suggestion} describe
 */
export function suggestions(list, describe) {
  const all = shared(async () => (await collect(list())).map(describe));
  /** @param {string} text */
  return async function* (text) {
    yield [];
    return (await all()).filter(({ value }) => matches(value, text));
  };
}
