// The Access tab of a user or role: its permissions on keys, secrets and parameters, and which of them it has used.

import { call } from "../../api/client.js";
import { onePage } from "../../api/pages.js";
import { may } from "../../app/own-access.js";
import { reload } from "../../app/router.js";
import { button } from "../../ui/buttons.js";
import { emptyState, lines, mono, muted, notice, panel } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { dateTime, humanize } from "../../ui/format.js";
import { lazy, loaded } from "../../ui/loading.js";
import { problem } from "../../ui/problem.js";
import { pagedTable } from "../../ui/table.js";
import { giveButton, removeButton } from "./change.js";
import { effectiveTable } from "./effective.js";
import { assetLink, giverName, holderLink, levelLabel, regionOf } from "./permission.js";
import { readReview, removalWarning, verdict } from "./unused.js";
import { HISTORY_DAYS } from "./uses.js";

/**
 * @typedef {object} Row A permission from `allow`, or a statement that somebody wrote.
 * @property {string} holder
 * @property {string[]} patterns
 * @property {HeldPermission} [permission]
 * @property {string} [statement]
 */

/**
 * @param {string} Principal Such as `user/dave`.
 * @returns {import("../../ui/tabs.js").Tab | false}
 */
export function principalAccessTab(Principal) {
  const description = `On keys, secrets and parameters, with their use in the last ${HISTORY_DAYS} days. An unused one may be needed only for a restart or a recovery.`;
  const content = () => [
    panel(
      { title: "Permissions", description, actions: giveButton(Principal) },
      loaded(() => permissionTable(Principal)),
    ),
    may("strongroom:ListEffectiveAccess") && may("iam:SimulatePrincipalPolicy") && effectivePanel(Principal),
  ];
  return may("strongroom:ListPrincipals") && ["access", "Access", content];
}

/** It asks about every resource of the Region, so it waits for the user. @param {string} Principal */
function effectivePanel(Principal) {
  const body = h("div", { tabindex: -1 });
  function check() {
    fill(body, effectiveTable({ Principal }));
    body.focus();
  }
  fill(body, button("Check all resources", check));
  const description = "What the authorizer allows now, with key policies, grants, denials and boundaries.";
  return panel({ title: "Usable resources", description }, body);
}

/** @param {string} Principal */
async function permissionTable(Principal) {
  /** @param {string} name */
  const describe = (name) => call("strongroom:ListPrincipals", { Principal: name });
  const { Principals, NamesOnly } = await describe(Principal);
  if (NamesOnly) {
    return notice("info", "You may see only the name", "Its permissions need iam:GetAccountAuthorizationDetails.");
  }
  const [own] = Principals;
  const groups = await Promise.all(own.Groups.map((name) => describe(`group/${name}`)));
  const rows = [own, ...groups.flatMap((group) => group.Principals)].flatMap(rowsOf);
  const notes = h("div", { class: "stack table-notes" });
  const review = rows.length > 0 && may("cloudtrail:LookupEvents") ? readReview(Principal, notes) : undefined;
  review?.catch((error) => fill(notes, problem(error, button("Retry", reload))));
  /** @param {Row} row */
  const useCell = (row) => (review ? lazy(review.then((found) => verdict(row, found))) : muted("Unknown"));
  /** @param {Row} row */
  const warning = (row) => loaded(async () => removalWarning(row, await review?.catch(() => undefined)));
  const list = pagedTable({
    label: "Permissions",
    columns: [
      ["Resource", resourceCell],
      ["Access", ({ permission, statement = "" }) => (permission ? levelLabel(permission) : `By ${statement}`)],
      ["Given to", ({ holder }) => (holder === Principal ? holder : holderLink(holder))],
      ["Given by", ({ permission }) => permission && giverName(permission)],
      ["Ends", ({ permission }) => dateTime(permission?.Expires)],
      ["Use", useCell],
      ["Actions", (row) => row.permission && removeButton(row.permission, () => warning(row)), "shrink"],
    ],
    source: () => onePage(rows),
    empty: () => emptyState("No permissions on keys, secrets or parameters"),
  });
  return [notes, list.element];
}

/**
 * @param {PrincipalSummary} summary
 * @returns {Row[]}
 */
function rowsOf({ Type, Name, Permissions, Statements }) {
  const holder = `${Type}/${Name}`;
  const given = Permissions.map((held) => ({
    holder,
    patterns: [held.Pattern],
    permission: { ...held, Holder: holder },
  }));
  const written = Statements.map((each) => ({
    holder,
    patterns: each.Patterns,
    statement: each.Name,
  }));
  return [...given, ...written];
}

/** @param {Row} row */
function resourceCell({ permission, patterns }) {
  if (!permission) return lines(patterns.map(mono));
  return [assetLink(permission, regionOf(permission)), h("small", {}, humanize(permission.Type))];
}
