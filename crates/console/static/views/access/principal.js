// The Access tab of a user or role: its permissions on keys, secrets and parameters, and which of them it has used.

import { call } from "../../api/client.js";
import { onePage } from "../../api/pages.js";
import { may } from "../../app/own-access.js";
import { route } from "../../app/router.js";
import { button } from "../../ui/buttons.js";
import { emptyState, lines, mono, muted, notice, panel, status, withCode } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { date, dateTime, humanize } from "../../ui/format.js";
import { lazy, loaded, shared } from "../../ui/loading.js";
import { pagedTable } from "../../ui/table.js";
import { giveButton, removeButton } from "./change.js";
import { effectiveTable } from "./effective.js";
import { assetLink, holderLink, levelLabel, regionOf } from "./permission.js";
import { HISTORY_DAYS, matchesPattern, readUses } from "./uses.js";

/**
 * @typedef {object} Row A permission from `allow`, or a statement that somebody wrote.
 * @property {string} holder
 * @property {string[]} actions Patterns in lower case.
 * @property {string[]} patterns
 * @property {HeldPermission} [permission]
 * @property {string} [statement]
 */

/**
 * @param {string} Principal Such as `user/dave`.
 * @returns {import("../../ui/tabs.js").Tab | false}
 */
export function principalAccessTab(Principal) {
  const description = `On keys, secrets and parameters, with their use in the last ${HISTORY_DAYS} days. An unused one may be new, or needed only for a restart or a recovery.`;
  const content = () => [
    panel(
      { title: "Permissions", description, actions: giveButton(Principal) },
      loaded(() => permissionTable(Principal)),
    ),
    may("strongroom:ListEffectiveAccess") && effectivePanel(Principal),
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
  const { Principals, Levels } = await describe(Principal);
  const [own] = Principals;
  const groups = await Promise.all(own.Groups.map((name) => describe(`group/${name}`)));
  const rows = [own, ...groups.flatMap((group) => group.Principals)].flatMap((holder) => rowsOf(holder, Levels));
  // A call that was authorized and then failed also needs its permission.
  const history = shared(async () => {
    const found = await readUses({ Principal: own.Name });
    const { gaps } = found;
    fill(warning, gaps.length > 0 && notice("warning", "Uses may be missing", lines(gaps.map(withCode))));
    return { ...found, uses: found.uses.filter((use) => use.PrincipalId === own.Id) };
  });
  const warning = h("div", { class: "table-notes" });
  /** @param {Row} row */
  const useCell = (row) =>
    may("cloudtrail:LookupEvents") ? lazy(history().then((found) => lastUse(row, found))) : muted("Unknown");
  const list = pagedTable({
    label: "Permissions",
    columns: [
      ["Resource", resourceCell],
      ["Access", ({ permission, statement = "" }) => (permission ? levelLabel(permission) : `By ${statement}`)],
      ["Given to", ({ holder }) => (holder === Principal ? holder : holderLink(holder))],
      ["Ends", ({ permission }) => dateTime(permission?.Expires)],
      ["Last use", useCell],
      ["Actions", ({ permission }) => permission && removeButton(permission), "shrink"],
    ],
    source: () => onePage(rows),
    empty: () => emptyState("No permissions on keys, secrets or parameters"),
  });
  return [warning, list.element];
}

/**
 * @param {PrincipalSummary} summary
 * @param {Responses["strongroom:ListPrincipals"]["Levels"]} levels
 * @returns {Row[]}
 */
function rowsOf({ Type, Name, Permissions, Statements }, levels) {
  const holder = `${Type}/${Name}`;
  const given = Permissions.map((held) => ({
    holder,
    actions: levels
      .filter((level) => level.Type === held.Type && level.Level === held.Level)
      .flatMap((level) => level.Actions.map((action) => action.toLowerCase())),
    patterns: [held.Pattern],
    permission: { ...held, Holder: holder },
  }));
  const written = Statements.map((each) => ({
    holder,
    actions: each.Actions,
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

/**
 * @param {Row} row
 * @param {Awaited<ReturnType<typeof readUses>>} history
 */
function lastUse({ actions, patterns, permission }, { uses, start, gaps }) {
  const regions = patterns.map((pattern) => pattern.split(":")[3] ?? "*");
  if (!regions.some((region) => matchesPattern(region, route().region))) return muted(`See ${regions[0]}`);
  /** @param {ResourceUse} use */
  const isCovered = ({ Action, Resource }) =>
    actions.some((pattern) => matchesPattern(pattern, Action.toLowerCase())) &&
    // The read of an empty path names only that path.
    patterns.some((pattern) => matchesPattern(pattern, Resource) || pattern === `${Resource}/*`);
  const time = uses.filter(isCovered).reduce((latest, use) => Math.max(latest, use.Time), 0);
  if (time) return dateTime(time);
  // The log does not tie a listing to a prefix.
  if (gaps.length > 0 || permission?.Level === "list") return muted("Unknown");
  const rest = !permission && "; other calls were not reviewed";
  return [status("warning", "Unused"), h("small", {}, "since ", date(start), rest)];
}
