// The health conditions for everyone, and the nodes, backups and certificates for the operator. It changes nothing.

import { call } from "../../api/client.js";
import { may } from "../../app/own-access.js";
import { reload } from "../../app/router.js";
import { button } from "../../ui/buttons.js";
import { chips, emptyState, mono, note, page, panel, status, withCode } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { refreshButton } from "../../ui/filters.js";
import { dateTime, humanize, nowSeconds, relativeTime } from "../../ui/format.js";
import { problem } from "../../ui/problem.js";
import { table } from "../../ui/table.js";
import { isStandby } from "./cluster.js";
import { CONDITION_COLUMNS, mergeConditions, omissionNotice, readNodesIfAllowed } from "./health.js";

/** @type {Record<string, Tone>} */
const STATE_TONES = { serving: "success", "serving-reads": "success", following: "success", invited: "info" };
/** @type {Record<string, string>} */
const USAGES = { listener: "Shown to clients", client: "Shown to other servers", trusted: "Trusted CAs" };
const STANDBY_LAG = "A standby's lag is the age of the last file that it applied. An idle server writes one a minute.";
const NO_STANDBY = "If you have a standby, list it under standby_metrics in the [console] table to see its lag.";
const NO_NODES =
  "The nodes, backups and certificates need strongroom:DescribeClusterStatus, in an account that the operator has listed.";
const NO_RESOURCES = "The names of this account's affected resources need strongroom:DescribeHealth.";

/** Either of the two calls can fail, and the page still shows the answer of the other. */
export async function statusPage() {
  const asksHealth = may("strongroom:DescribeHealth") || !may("strongroom:DescribeClusterStatus");
  const results = await Promise.allSettled([
    asksHealth ? call("strongroom:DescribeHealth") : undefined,
    readNodesIfAllowed({ IncludeLines: true }),
  ]);
  const [health, nodes] = [valueOf(results[0]), valueOf(results[1])];
  const errors = results.flatMap((result) =>
    result.status === "rejected" ? problem(result.reason, button("Retry", reload)) : [],
  );
  const conditions = mergeConditions(health?.Conditions ?? [], nodes);
  const allClear = errors.length > 0 ? note("No conditions were reported.") : emptyState("Nothing needs attention");
  const description = `What needs attention on ${nodes ? "every node" : "this server"}, and in all Regions of this account.`;
  return page(
    { title: "Status", description, actions: refreshButton(reload) },
    errors,
    (health || nodes) &&
      panel(
        { title: "Conditions", description: !asksHealth && NO_RESOURCES },
        omissionNotice(conditions),
        table("Conditions", CONDITION_COLUMNS, conditions, allClear),
      ),
    nodes
      ? [
          panel({ title: "Nodes", description: !nodes.some(isStandby) && NO_STANDBY }, nodeTable(nodes)),
          panel({ title: "Certificates", description: "The files in the configuration." }, certificateTable(nodes)),
          nodes.filter((node) => node.Report).map(detailsPanel),
        ]
      : results[1].status === "fulfilled" && note(NO_NODES),
  );
}

/** @type {<T>(result: PromiseSettledResult<T>) => T | undefined} */
const valueOf = (result) => (result.status === "fulfilled" ? result.value : undefined);

/** @param {ClusterNode[]} nodes */
function nodeTable(nodes) {
  return table(
    "Nodes",
    [
      ["Node", ({ Name = "Single server", Address }) => [h("strong", {}, Name), h("small", {}, Address)]],
      ["State", ({ State }) => status(STATE_TONES[State] ?? "danger", humanize(State.replace("-", " ")))],
      ["Role", ({ Role }) => humanize(Role)],
      ["Version", ({ Version }) => Version],
      ["Zone", ({ Zone }) => Zone],
    ],
    nodes,
  );
}

/** Shows the lines that `strongroom status` prints on that node. @param {ClusterNode} node */
function detailsPanel(node) {
  const title = node.Name ? `${isStandby(node) ? "Standby" : "Node"} ${node.Name}` : "Server";
  const list = table(
    title,
    [
      ["Subject", ({ Label, Detail }) => h(Detail ? "small" : "strong", {}, Label), "nowrap"],
      ["Status", ({ Text }) => withCode(Text)],
    ],
    node.Lines ?? [],
    note("Its details are unknown, because it did not report them."),
  );
  return panel({ title, description: isStandby(node) && STANDBY_LAG }, list);
}

/** @param {ClusterNode[]} nodes */
function certificateTable(nodes) {
  const all = nodes.flatMap((node) => node.Report?.Certificates.map((file) => ({ node, file })) ?? []);
  const rows = [...Map.groupBy(all, ({ file }) => JSON.stringify(file)).values()];
  return table(
    "Certificates",
    [
      ["File", ([{ file }]) => [mono(file.File), h("small", {}, USAGES[file.Usage] ?? file.Usage)]],
      ["Nodes", (group) => chips([...new Set(group.flatMap(({ node }) => node.Name ?? []))])],
      [
        "Expires",
        ([{ file }]) => [file.Expires < nowSeconds() && [status("danger", "Expired"), " "], moment(file.Expires)],
      ],
    ],
    rows.sort(([a], [b]) => a.file.Expires - b.file.Expires),
    note("No certificate is configured."),
  );
}

/** @param {number} time */
const moment = (time) => [dateTime(time), h("small", {}, relativeTime(time))];
