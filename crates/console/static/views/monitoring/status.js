// The status of the whole server or cluster, for its operator. It changes nothing.

import { reload } from "../../app/router.js";
import {
  chips,
  emptyState,
  lines,
  mono,
  muted,
  note,
  notice,
  page,
  panel,
  properties,
  status,
} from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { refreshButton } from "../../ui/filters.js";
import { DAY_SECONDS, count, dateTime, humanize, nowSeconds, number, relativeTime } from "../../ui/format.js";
import { table } from "../../ui/table.js";
import { clusterConditions, isStandby, readNodes } from "./cluster.js";
import { CONDITION_COLUMNS } from "./health.js";

/** @type {Record<string, Tone>} */
const STATE_TONES = { serving: "success", following: "success", invited: "info" };
/** @type {Record<string, string>} */
const USAGES = { listener: "Shown to clients", client: "Shown to other servers", trusted: "Trusted CAs" };
const NO_BACKUPS = "Without them, the loss of the store loses all keys. Check the [backup] table of the configuration.";
const STANDBY_LAG = "A standby's lag is the age of the last file that it applied. An idle server writes one a minute.";
const NO_STANDBY = "If you have a standby, list it under standby_metrics in the [console] table to see its lag.";

export async function statusPage() {
  const nodes = await readNodes();
  const reports = nodes.filter((node) => !isStandby(node)).flatMap((node) => node.Report ?? []);
  const lacksBackups = reports.length > 0 && reports.every((report) => !report.Backup);
  const allClear = lacksBackups ? note("No conditions.") : emptyState("Nothing needs attention");
  return page(
    { title: "Status", description: "Of every node, as each reports it.", actions: refreshButton(reload) },
    lacksBackups && notice("warning", "No node reports scheduled backups", NO_BACKUPS),
    panel({ title: "Conditions" }, table("Conditions", CONDITION_COLUMNS, clusterConditions(nodes), allClear)),
    panel({ title: "Nodes" }, nodeTable(nodes)),
    reports.some((report) => report.Backup) && backupPanel(nodes),
    panel({ title: "Certificates", description: "The files in the configuration." }, certificateTable(nodes)),
  );
}

/** @param {ClusterNode[]} nodes */
function nodeTable(nodes) {
  return table(
    "Nodes",
    [
      ["Node", ({ Name = "Single server", Address }) => [h("strong", {}, Name), h("small", {}, Address)]],
      ["State", ({ State }) => status(STATE_TONES[State] ?? "danger", humanize(State))],
      ["Role", ({ Role }) => humanize(Role)],
      ["Version", ({ Version }) => Version],
      ["Zone", ({ Zone }) => Zone],
    ],
    nodes,
  );
}

/** Only the leader writes, so the newest of each time is the cluster's. @param {ClusterNode[]} nodes */
function backupPanel(nodes) {
  const backups = nodes.flatMap((node) => node.Report?.Backup ?? []);
  const journals = nodes.filter((node) => !isStandby(node)).flatMap((node) => node.Report?.Journal ?? []);
  const standbys = nodes.filter(isStandby);
  const last = Math.max(...backups.map((backup) => backup.LastBackup ?? 0));
  const [{ Checked, RestorableUntil }] = backups.toSorted((a, b) => (b.Checked ?? 0) - (a.Checked ?? 0));
  const restorable = [
    RestorableUntil ? dateTime(RestorableUntil) : status("danger", "Nothing"),
    h("small", {}, "checked ", relativeTime(Checked)),
  ];
  const writer = journals.find((journal) => journal.LagMilliseconds !== undefined);
  const copied = writer && [
    lagText(writer.LagMilliseconds ?? 0),
    h("small", {}, `${count(writer.UncopiedKeys ?? 0, "new key or value", "new keys or values")} only at this site`),
  ];
  return panel(
    { title: "Backups" },
    backups.some((backup) => backup.SharesDisk) &&
      notice("warning", "The backups are on the data folder's disk", "Copy them to another disk."),
    properties(
      ["Last backup", last ? h("span", {}, moment(last)) : status("warning", "None yet")],
      ["Restorable up to", Checked ? h("span", {}, restorable) : muted("Not checked yet")],
      [
        "Journal lag",
        h("span", {}, journals.length > 0 ? copied || status("danger", "No node writes it") : "No journal"),
      ],
      standbys.length > 0 && ["Standby lag", h("span", {}, standbys.map(standbyLag))],
      ["Target", lines([...new Set(backups.map((backup) => backup.Target))].map(mono))],
    ),
    journals.length > 0 && note(standbys.length > 0 ? STANDBY_LAG : NO_STANDBY),
  );
}

/** @param {ClusterNode} standby */
function standbyLag({ Name, Report }) {
  const lag = Report?.Journal?.LagMilliseconds;
  return [lag === undefined ? status("warning", "Unknown") : lagText(lag), h("small", {}, Name)];
}

/** The server's count ends at 24 days. @param {number} milliseconds */
function lagText(milliseconds) {
  const seconds = milliseconds / 1000;
  return seconds > DAY_SECONDS ? "More than a day" : `${number(seconds)} s`;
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
