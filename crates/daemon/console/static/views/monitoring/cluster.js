// The status of all nodes and standbys, and their conditions as one list.

import { call } from "../../api/client.js";

/** @param {object} input */
export const readNodes = async (input) => (await call("strongroom:DescribeClusterStatus", input)).Nodes;

/** @param {ClusterNode} node */
export const isStandby = ({ Role }) => Role === "standby";

/**
 * Lists each condition once, with the nodes that report it.
 * @param {ClusterNode[]} nodes
 * @returns {HealthCondition[]}
 */
export function clusterConditions(nodes) {
  const reported = nodes.flatMap((node) => node.Report?.Conditions.map((condition) => ({ node, condition })) ?? []);
  return [...Map.groupBy(reported, ({ condition }) => JSON.stringify(condition)).values()].map((group) => ({
    ...group[0].condition,
    // The cause names a standby.
    Nodes: group.flatMap(({ node }) => (isStandby(node) ? [] : (node.Name ?? []))),
  }));
}
