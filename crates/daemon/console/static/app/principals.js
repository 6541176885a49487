// Finds the ARN of a user or role by its name, for the calls that accept only ARNs.

import { parseArn, rootArn } from "../api/arn.js";
import { optional } from "../api/error.js";
import { collect, pages } from "../api/pages.js";
import { InputError } from "../ui/problem.js";
import { may } from "./own-access.js";

/** @typedef {"user" | "role"} Kind */

/** The name of a service, or the unique ID of a user, role or session. */
const OTHER_PRINCIPAL = /\.amazonaws\.com(\.cn)?$|^A(IDA|ROA)[A-Z\d]{16,}(:|$)/;
const PAGE = { MaxItems: 1000 };
const LISTS = {
  user: () => pages("iam:ListUsers", PAGE, ({ Users }) => Users.map(({ Arn }) => Arn)),
  role: () => pages("iam:ListRoles", PAGE, ({ Roles }) => Roles.map(({ Arn }) => Arn)),
};
const ACTIONS = { user: "iam:ListUsers", role: "iam:ListRoles" };

/** Returns whether the APIs accept a principal as it is. @param {string} text */
export const isExact = (text) => Boolean(parseArn(text)) || OTHER_PRINCIPAL.test(text);

/**
 * @param {string} text A name, `user/NAME`, `role/NAME`, `root` or an account ID. Other principals are unchanged.
 * @param {Kind[]} [kinds]
 * @throws {InputError}
 */
export async function principalArn(text, kinds = ["user", "role"]) {
  if (isExact(text)) return text;
  if (kinds.includes("user") && /^(root|\d{12})$/.test(text)) return rootArn(text === "root" ? undefined : text);
  const named = kinds.filter((kind) => text.startsWith(`${kind}/`));
  const [wanted, name] = named.length > 0 ? [named, text.replace(/.*\//, "")] : [kinds, text];
  const lists = await Promise.all(
    wanted.map((kind) => (may(ACTIONS[kind]) ? optional(collect(LISTS[kind]()), /^AccessDenied/) : undefined)),
  );
  const found = lists.flatMap((arns = []) =>
    arns.filter((arn) => arn.toLowerCase().endsWith(`/${name.toLowerCase()}`)),
  );
  if (found.length === 1) return found[0];
  if (found.length > 1) {
    throw new InputError(`${name} is both a user and a role`, `Enter user/${name} or role/${name}.`);
  }
  // The ARN of a principal that cannot be listed is assumed to have no path. The server refuses one that does not exist.
  const unlisted = wanted.find((_, index) => !lists[index]);
  if (unlisted) return rootArn().replace(/root$/, () => (named.length > 0 ? text : `${unlisted}/${name}`));
  throw new InputError(
    `There is no ${wanted.join(" or ")} ${name}`,
    "Check the name. For another account, enter an ARN.",
  );
}
