// The status of all nodes and standbys, and their conditions as one list.

import { call } from "../../api/client.js";

export const readNodes = async () => (await call("strongroom:DescribeClusterStatus")).Nodes;

/** @param {ClusterNode} node */
export const isStandby = ({ Role }) => Role === "standby";

/**
 * Lists each condition once, with the nodes that report it. A node without a report is a condition itself.
 * @param {ClusterNode[]} nodes
 * @returns {HealthCondition[]}
 */
export function clusterConditions(nodes) {
  const reported = nodes.flatMap((node) => node.Report?.Conditions.map((condition) => ({ node, condition })) ?? []);
  const merged = [...Map.groupBy(reported, ({ condition }) => JSON.stringify(condition)).values()].map((group) => ({
    ...group[0].condition,
    // The cause names a standby.
    Nodes: group.flatMap(({ node }) => (isStandby(node) ? [] : (node.Name ?? []))),
  }));
  /** @param {ClusterNode} node */
  const isExplained = (node) =>
    merged.some(({ Name, Cause }) => Name === "node_unreachable" && Cause?.startsWith(`node ${node.Name} `));
  const silent = nodes.filter((node) => !node.Report && node.State !== "invited" && !isExplained(node)).map(silence);
  return [...merged, ...silent].sort((a, b) => a.Severity.localeCompare(b.Severity));
}

/**
 * @param {ClusterNode} node
 * @returns {HealthCondition}
 */
function silence({ Name }) {
  return {
    Name: "node_unreachable",
    Severity: "warning",
    Summary: "A node did not report its status.",
    Cause: `${Name ? `node ${Name}` : "the server"} did not report its backups, certificates and conditions`,
    NextStep: "start, unseal or upgrade it; run `strongroom status` there",
  };
}
