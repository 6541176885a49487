// The health conditions for everyone, and the nodes, backups and certificates for the operator. It changes nothing.

import { call } from "../../api/client.js";
import { may } from "../../app/own-access.js";
import { reload } from "../../app/router.js";
import { chips, emptyState, lines, mono, muted, note, page, panel, properties, status } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { refreshButton } from "../../ui/filters.js";
import { DAY_SECONDS, count, dateTime, humanize, nowSeconds, number, relativeTime } from "../../ui/format.js";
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
    readNodesIfAllowed(),
  ]);
  const [health, nodes] = [valueOf(results[0]), valueOf(results[1])];
  const errors = results.flatMap((result) => (result.status === "rejected" ? problem(result.reason) : []));
  const reports = (nodes ?? []).filter((node) => !isStandby(node)).flatMap((node) => node.Report ?? []);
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
          panel({ title: "Nodes" }, nodeTable(nodes)),
          reports.some((report) => report.Backup) && backupPanel(nodes),
          panel({ title: "Certificates", description: "The files in the configuration." }, certificateTable(nodes)),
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
  const copied = writer && [lagText(writer.LagMilliseconds ?? 0), h("small", {}, `mode ${writer.Mode}`)];
  const lastFile = Math.max(0, ...journals.map((journal) => journal.LastFile ?? 0));
  const sharesDisk = backups.some((backup) => backup.SharesDisk);
  return panel(
    { title: "Backups" },
    properties(
      ["Last backup", last ? h("span", {}, moment(last)) : status("warning", "None yet")],
      ["Restorable up to", Checked ? h("span", {}, restorable) : muted("Not checked yet")],
      [
        "Journal lag",
        h("span", {}, journals.length > 0 ? copied || status("danger", "No node writes it") : "No journal"),
      ],
      lastFile > 0 && ["Last journal file", h("span", {}, moment(lastFile))],
      ["Only at this site", onlyHere(writer ?? journals.at(0), sharesDisk)],
      standbys.length > 0 && ["Standby lag", h("span", {}, standbys.map(standbyLag))],
      ["Target", lines([...new Set(backups.map((backup) => backup.Target))].map(mono))],
    ),
    journals.length > 0 && note(standbys.length > 0 ? STANDBY_LAG : NO_STANDBY),
  );
}

/**
 * The line "only here" of `strongroom status`.
 * @param {{ UncopiedKeys?: number } | undefined} journal
 * @param {boolean} sharesDisk
 */
function onlyHere(journal, sharesDisk) {
  if (!journal) {
    return sharesDisk ? "Every key, because the backups share the data's disk" : "Every change since the last backup";
  }
  const uncopied = journal.UncopiedKeys;
  if (sharesDisk) return "Every key, because the journal shares the data's disk";
  if (uncopied === undefined) return muted("Unknown");
  return count(uncopied, "new key, rotation or secret value", "new keys, rotations and secret values");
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
