// The account's users and roles. IAM returns them in no particular order, so each page is sorted by name.

import { pages } from "../../api/pages.js";

const PAGE = { MaxItems: 1000 };

export function userPages() {
  return pages("iam:ListUsers", PAGE, ({ Users }) => Users.toSorted((a, b) => a.UserName.localeCompare(b.UserName)));
}

export function rolePages() {
  return pages("iam:ListRoles", PAGE, ({ Roles }) => Roles.toSorted((a, b) => a.RoleName.localeCompare(b.RoleName)));
}
