// The Access tab of a key, secret, parameter or folder: who can use it and why, and who did.

import { localArn } from "../../api/arn.js";
import { onePage } from "../../api/pages.js";
import { resourceLink } from "../../app/links.js";
import { may } from "../../app/own-access.js";
import { href } from "../../app/router.js";
import { chips, lines, note, notice, panel, withCode } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { selectFilter } from "../../ui/filters.js";
import { date, dateTime } from "../../ui/format.js";
import { loaded, slot } from "../../ui/loading.js";
import { pagedTable } from "../../ui/table.js";
import { replicaNotice } from "../audit/coverage.js";
import { shareButton } from "./change.js";
import { effectiveTable } from "./effective.js";
import { isOwner } from "./owner.js";
import { isPrefix } from "./permission.js";
import { HISTORY_DAYS, readUses } from "./uses.js";

/** @typedef {import("./change.js").Asset} Asset */

/** The operations that neither use nor change a resource. */
const METADATA_READS = /:(Describe|GetKey|GetResourcePolicy|List|CreateKey)/;

/** @param {Asset} asset */
const mayReviewAccess = (asset) => may("strongroom:ListEffectiveAccess") || isOwner(asset);

/**
 * @param {Asset} asset
 * @param {string} [arn] Only the owner of a secret may not know it.
 * @param {() => Child} [actions]
 * @returns {import("../../ui/tabs.js").Tab | false}
 */
export function accessTab(asset, arn, actions) {
  return mayReviewAccess(asset) && ["access", "Access", () => accessPanels(asset, arn, actions?.())];
}

/**
 * Returns a folder, and the beginning that all its ARNs share.
 * @param {"secret" | "parameter"} Type
 * @param {string} Name Such as `shop/*`.
 * @returns {[Asset, string]}
 */
export function folderAsset(Type, Name) {
  const stem = Name.slice(0, -1);
  const arn = Type === "secret" ? localArn("secretsmanager", `secret:${stem}`) : localArn("ssm", `parameter${stem}`);
  return [{ Type, Name, label: `the ${Type}s in ${Name}` }, arn];
}

/**
 * @param {Asset} asset
 * @param {string} [arn] Of a prefix, the beginning that all its ARNs share.
 * @param {Child} [actions]
 */
function accessPanels(asset, arn, actions) {
  const { Type, Name } = asset;
  const PrefixOnly = isPrefix({ Name });
  const description = PrefixOnly
    ? `Access to all ${Type}s in ${Name}, also future ones. The page of each ${Type} shows who else has access to it.`
    : "By any policy, grant or role, as the authorizer decides now.";
  // The search of the log waits, because it would slow down the first rows.
  const { promise: answered, resolve } = /** @type {PromiseWithResolvers<void>} */ (Promise.withResolvers());
  const access = effectiveTable({ Resource: { Type, Name }, PrefixOnly }, resolve);
  return [
    panel({ title: "Who has access", description, actions }, access),
    (may("cloudtrail:LookupEvents") || isOwner(asset)) &&
      panel(
        { title: "Who used it", description: `From the audit log of this Region, for the last ${HISTORY_DAYS} days.` },
        loaded(() => answered.then(() => useTable(asset, arn))),
      ),
  ];
}

/**
 * A folder shows several prefixes together, and each has permissions of its own. Returns those that may be reviewed.
 * @param {string} folder
 */
export function reviewablePrefixes(folder) {
  const all = [
    folderAsset("secret", `${folder}*`),
    folderAsset("parameter", `/${folder}*`),
    folderAsset("secret", `/${folder}*`),
  ];
  return all.filter(([asset]) => mayReviewAccess(asset));
}

/** @param {[Asset, string][]} prefixes */
export function folderAccess(prefixes) {
  /** @type {[string, string][]} */
  const options = prefixes.map(([{ Type, Name }], index) => [String(index), `The ${Type}s in ${Name}`]);
  const { element, show } = slot();
  const choice = selectFilter("Prefix", "prefix", options, () => draw().then(() => choice.focus()));
  function draw() {
    const [asset, arn] = prefixes[Number(choice.value)];
    return show(() => accessPanels(asset, arn, [choice, shareButton(asset)]));
  }
  draw();
  return element;
}

/**
 * @param {Asset} asset
 * @param {string} [arn]
 */
async function useTable(asset, arn) {
  const mayReadLog = may("cloudtrail:LookupEvents");
  const { uses, start, gaps, replicas } = await readUses(asset, arn);
  const wanted = uses.filter(({ Action }) => !METADATA_READS.test(Action)).sort((a, b) => b.Time - a.Time);
  const rows = [...Map.groupBy(wanted, ({ Principal, Person = "" }) => `${Principal} ${Person}`).values()];
  /** @type {import("../../ui/table.js").Column<ResourceUse[]>[]} */
  const columns = [
    ["Who", ([{ Principal, Person }]) => [Person && [resourceLink(Person), " as "], resourceLink(Principal)]],
    ["Operations", (own) => chips([...new Set(own.map(({ Action }) => Action.replace(/.*:/, "")))].sort())],
    ["Last use", ([latest]) => dateTime(latest.Time)],
  ];
  if (mayReadLog) {
    columns.push(["Details", ([{ Principal }]) => eventsLink(Principal, isPrefix(asset) ? undefined : arn), "shrink"]);
  }
  const list = pagedTable({
    label: "Who used it",
    columns,
    source: () => onePage(rows),
    empty: () =>
      gaps.length === 0 &&
      // An owner is not told about replicas.
      note(replicas.length > 0 || !mayReadLog ? "No use in this Region since " : "No use since ", date(start), "."),
  });
  return [
    gaps.length > 0 && notice("warning", "Uses may be missing", lines(gaps.map(withCode))),
    replicaNotice(replicas),
    list.element,
  ];
}

/**
 * @param {string} caller An ARN, or the name of a service.
 * @param {string} [resource]
 */
function eventsLink(caller, resource) {
  const [, type, principal] = /:(user|role)\/(?:.*\/)?([^/]+)$/.exec(caller) ?? [];
  const address = href(["audit"], { principal, resource });
  return principal && h("a", { href: address, "aria-label": `Events of ${type}/${principal}` }, "Events");
}
