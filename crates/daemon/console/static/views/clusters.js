// HSM clusters, with their HSMs, keys, backups and metrics.

import { call } from "../api/client.js";
import { ApiError } from "../api/error.js";
import { pages } from "../api/pages.js";
import { may } from "../app/own-access.js";
import { href } from "../app/router.js";
import { link } from "../ui/buttons.js";
import {
  card,
  codeBlock,
  columns,
  emptyState,
  mono,
  note,
  page,
  panel,
  properties,
  stateBadge,
} from "../ui/content.js";
import { h } from "../ui/dom.js";
import { searchableTable } from "../ui/filters.js";
import { count, date, dateTime } from "../ui/format.js";
import { lazy, loaded } from "../ui/loading.js";
import { pagedTable, table } from "../ui/table.js";
import { tabs } from "../ui/tabs.js";
import { hsmKeysPanel } from "./hsm-keys.js";
import {
  dimension,
  fetchSeries,
  latest,
  listMetrics,
  metric,
  metricChart,
  metricQuery,
  timeRange,
} from "./monitoring/metrics.js";
import { tagsPanel } from "./tags.js";

const CHARTS = {
  HsmKeysTokenOccupied: "Token keys",
  HsmKeysSessionOccupied: "Session keys",
  HsmSessionCount: "Connected applications",
  HsmUnhealthy: "Unhealthy",
};
const COUNT_METRICS = ["HsmKeysTokenOccupied", "HsmUsersMax", "HsmUsersAvailable"];

export function clusterList() {
  const list = searchableTable({
    label: "HSM clusters",
    searchLabel: "Search clusters",
    columns: [
      ["Cluster ID", (cluster) => link(cluster.ClusterId, href(["clusters", cluster.ClusterId]))],
      ["State", (cluster) => stateBadge(cluster.State)],
      ["HSMs", activeHsms],
      [
        "Availability Zones",
        (cluster) => [...new Set(cluster.Hsms.map((hsm) => hsm.AvailabilityZone))].sort().join(", "),
      ],
      ["HSM type", (cluster) => cluster.HsmType],
      ["Created", (cluster) => date(cluster.CreateTimestamp)],
    ],
    source: () => pages("cloudhsm:DescribeClusters", {}, (response) => response.Clusters),
    text: (cluster) => cluster.ClusterId,
    empty: () => emptyState("No clusters", ["Create one with ", h("code", {}, "aws cloudhsmv2 create-cluster"), "."]),
  });
  return page(
    { title: "HSM clusters", description: "Software HSMs that applications use through PKCS#11." },
    card(list.element),
  );
}

/** @param {string} id */
export async function clusterPage(id) {
  const Filters = { clusterIds: [id] };
  const [cluster] = (await call("cloudhsm:DescribeClusters", { Filters })).Clusters;
  if (!cluster) throw new ApiError({ code: "NotFound", message: `There is no cluster ${id}.` });
  const counts = latestCounts(id);
  const retention = cluster.BackupRetentionPolicy?.Value;
  return page(
    {
      title: id,
      parents: [["HSM clusters", href(["clusters"])]],
      badge: stateBadge(cluster.State),
      description: cluster.StateMessage,
    },
    panel(
      { title: "General configuration" },
      properties(
        ["HSMs", activeHsms(cluster)],
        ["Token keys (last sample)", lazy(counts.then(({ keys }) => keys ?? "No recent data"))],
        ["Users (last sample)", lazy(counts.then(({ users }) => users ?? "No recent data"))],
        ["Created", dateTime(cluster.CreateTimestamp)],
        ["HSM type", cluster.HsmType],
        ["Mode", cluster.Mode],
        ["Backup retention", retention && count(Number(retention), "day")],
      ),
    ),
    tabs(
      ["hsms", "HSMs", () => [hsmsPanel(cluster), usersPanel()]],
      ["keys", "Keys", () => hsmKeysPanel(id)],
      may("cloudhsm:DescribeBackups") && ["backups", "Backups", () => backupsPanel(Filters)],
      may("cloudwatch:GetMetricData") && [
        "monitoring",
        "Monitoring",
        () => columns(Object.entries(CHARTS).map(([name, title]) => chartPanel(id, name, title))),
      ],
      ["tags", "Tags", () => tagsPanel(cluster.TagList)],
    ),
  );
}

/** @param {Cluster} cluster */
function activeHsms({ Hsms }) {
  return `${Hsms.filter((hsm) => hsm.State === "ACTIVE").length} of ${Hsms.length} active`;
}

/** @param {Cluster} cluster */
function hsmsPanel({ Hsms }) {
  return panel(
    { title: "HSMs" },
    table(
      "HSMs",
      [
        ["HSM ID", (hsm) => mono(hsm.HsmId)],
        ["Availability Zone", (hsm) => hsm.AvailabilityZone],
        ["State", (hsm) => [stateBadge(hsm.State), h("small", {}, hsm.StateMessage)]],
      ],
      Hsms.toSorted((a, b) => a.AvailabilityZone.localeCompare(b.AvailabilityZone)),
      emptyState("No HSMs"),
    ),
  );
}

function usersPanel() {
  return panel(
    { title: "Users" },
    note("Only the HSM has the list of its users. Show it with the command line:"),
    codeBlock("command", "strongroom cloudhsm user list"),
  );
}

/** @param {object} Filters */
function backupsPanel(Filters) {
  const list = pagedTable({
    label: "Backups",
    columns: [
      ["Backup ID", (backup) => mono(backup.BackupId)],
      ["State", (backup) => stateBadge(backup.BackupState)],
      ["Created", (backup) => dateTime(backup.CreateTimestamp)],
      ["Expiration", (backup) => (backup.NeverExpires ? "Never" : "By retention policy")],
    ],
    source: () => pages("cloudhsm:DescribeBackups", { Filters }, (response) => response.Backups),
    empty: () => emptyState("No backups"),
  });
  return panel({ title: "Backups" }, list.element);
}

/**
 * Returns a query of the metric `name` for each HSM of a cluster.
 * @param {string} ClusterId
 * @param {string} name
 * @param {import("../ui/chart.js").TimeRange} range
 */
async function hsmQueries(ClusterId, name, range) {
  const found = await listMetrics(metric("AWS/CloudHSM", name, { ClusterId }));
  return found.map((each) => metricQuery(dimension(each, "HsmId") || ClusterId, each, "Maximum", range));
}

/**
 * @param {string} id
 * @param {string} name
 * @param {string} title
 */
function chartPanel(id, name, title) {
  const range = timeRange(3 * 3600);
  return panel(
    { title, description: "Last 3 hours" },
    loaded(async () => metricChart(title, await hsmQueries(id, name, range), range, "lines")),
  );
}

/** The HSMs of a cluster hold the same users and keys, so any recent sample will do. @param {string} id */
async function latestCounts(id) {
  const range = timeRange(600);
  const [keys, capacity, available] = await Promise.all(
    COUNT_METRICS.map(async (name) =>
      (await fetchSeries(await hsmQueries(id, name, range), range)).map(latest).find((value) => value !== undefined),
    ),
  );
  return { keys, users: capacity === undefined || available === undefined ? undefined : capacity - available };
}
