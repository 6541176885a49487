// The account's IAM entities. IAM returns them in no particular order, so each page is sorted by name.

import { cachePages, mapPages, pages } from "../../api/pages.js";
import { matches } from "../../ui/filters.js";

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

/** @param {string} GroupName */
export function memberPages(GroupName) {
  return pages("iam:GetGroup", { ...PAGE, GroupName }, ({ Users }) => Users.map((user) => user.UserName).sort());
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
  const all = cachePages(() => mapPages(list(), (items) => items.map(describe)));
  return (/** @type {string} */ text) => mapPages(all(), (page) => page.filter(({ value }) => matches(value, text)));
}
