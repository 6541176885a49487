// The health conditions of the server and of this account's resources.

import { call } from "../../api/client.js";
import { optional } from "../../api/error.js";
import { resourceHref, withKeyAliases } from "../../app/links.js";
import { may } from "../../app/own-access.js";
import { href } from "../../app/router.js";
import { link } from "../../ui/buttons.js";
import { codeBlock, muted, notice, status } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { clusterConditions, readNodes } from "./cluster.js";

/** DescribeHealth returns at most this many resources for each condition. */
const RESOURCES_MAX = 100;
const OPTION = /(^|\s)--[a-z]/;

/** @type {import("../../ui/table.js").Column<HealthCondition>[]} */
export const CONDITION_COLUMNS = [
  [
    "Severity",
    ({ Severity }) => (Severity === "critical" ? status("danger", "Critical") : status("warning", "Warning")),
  ],
  ["Condition", ({ Name, Summary }) => [h("strong", {}, Summary), h("small", { class: "mono" }, Name)]],
  ["Cause", (condition) => [causeCell(condition), reporters(condition)]],
  ["Next step", ({ NextStep }) => nextStep(NextStep)],
];

/** Returns the conditions of the server and of this account, without those of other accounts. */
export async function readHealth() {
  const [{ Conditions }, nodes] = await Promise.all([call("strongroom:DescribeHealth"), readNodesIfAllowed()]);
  return { conditions: mergeConditions(Conditions, nodes).filter(({ Cause }) => Cause || !nodes) };
}

/** @param {{ IncludeLines?: boolean }} [input] */
export async function readNodesIfAllowed(input = {}) {
  return may("strongroom:DescribeClusterStatus")
    ? optional(readNodes(input), /^AccessDenied|^UnknownOperation/)
    : undefined;
}

/**
 * DescribeHealth covers only the node that answers, so an operator gets the server's conditions from all nodes.
 * @param {HealthCondition[]} own From DescribeHealth.
 * @param {ClusterNode[]} [nodes]
 */
export function mergeConditions(own, nodes) {
  // Each list omits the causes that the other has.
  const ofAccount = nodes ? own.filter(({ Cause }) => Cause) : own;
  const named = new Set(ofAccount.map(({ Name }) => Name));
  const ofNodes = clusterConditions(nodes ?? []).filter(({ Name, Cause }) => Cause || !named.has(Name));
  return [...ofNodes, ...ofAccount].sort((a, b) => a.Severity.localeCompare(b.Severity));
}

/** Names the conditions whose resources the server may have cut off. @param {HealthCondition[]} conditions */
export function omissionNotice(conditions) {
  const names = [...Map.groupBy(conditions, ({ Name }) => Name)].flatMap(([name, group]) =>
    group.length >= RESOURCES_MAX ? [name] : [],
  );
  const text = `The server lists only the first ${RESOURCES_MAX} resources of ${names.join(", ")}.`;
  return names.length > 0 && notice("info", "This list may be incomplete", text);
}

/**
 * The server words a step for a terminal. A command with options gets a block from which it can be copied. A step that
 * discusses options can be taken only in a terminal, so the console names the command that prints it there.
 * @param {string} text
 * @returns {Child}
 */
export function nextStep(text) {
  const parts = text.split("`");
  const isCommand = (/** @type {number} */ index) => index % 2 === 1 && !parts[index].startsWith("-");
  if (parts.some((part, index) => !isCommand(index) && OPTION.test(part))) {
    return nextStep("the server's operator finds it in the output of `strongroom status --all`");
  }
  return parts.map((part, index) => {
    if (OPTION.test(part)) return codeBlock("command", part);
    return index % 2 === 1 ? h("code", {}, part) : part;
  });
}

/** @param {HealthCondition} condition */
function reporters({ Nodes = [] }) {
  return Nodes.length > 0 && h("small", {}, `On ${Nodes.length > 1 ? "nodes" : "node"} ${Nodes.join(", ")}`);
}

/** @param {HealthCondition} condition */
function causeCell({ Name, Cause, Nodes }) {
  if (!Cause) return muted(Nodes ? "A resource of an account" : "Shown only to the server's operator");
  const address = remedyHref(Name, Cause);
  return address ? link(withKeyAliases(Cause), address) : Cause;
}

/**
 * Returns the address of the affected resource, if it has a page. Only the text of the cause names it.
 * @param {string} name
 * @param {string} cause
 */
function remedyHref(name, cause) {
  const query = { tab: /_rotation_|^key_material_/.test(name) ? "rotation" : undefined };
  const [, kind, id, region] = /the (secret|custom key store) (\S+) of account \d+ in (\S+)/.exec(cause) ?? [];
  if (kind) return href(kind === "secret" ? ["secrets", id] : ["key-stores"], query, region);
  // The cause does not name the Region of a cluster.
  const cluster = name.startsWith("hsm_") && /\bcluster-\w+/.exec(cause)?.[0];
  if (cluster) return href(["clusters", cluster]);
  return resourceHref(/arn:[^\s,]*[^\s,:]/.exec(cause)?.[0] ?? "", query);
}
