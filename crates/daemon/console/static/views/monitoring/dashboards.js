// The list of dashboards.

import { call } from "../../api/client.js";
import { optional } from "../../api/error.js";
import { pages } from "../../api/pages.js";
import { may } from "../../app/own-access.js";
import { href, navigate, route } from "../../app/router.js";
import { button, link } from "../../ui/buttons.js";
import { card, emptyState, page } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { checkbox, field, input } from "../../ui/fields.js";
import { searchableTable } from "../../ui/filters.js";
import { dateTime } from "../../ui/format.js";
import { InputError } from "../../ui/problem.js";

export function dashboardList() {
  const canCreate = may("cloudwatch:PutDashboard");
  const list = searchableTable({
    label: "Dashboards",
    searchLabel: "Search dashboards",
    columns: [
      ["Name", ({ DashboardName }) => link(DashboardName, href(["dashboards", DashboardName]))],
      ["Last update", (entry) => dateTime(entry.LastModified)],
    ],
    source: () => pages("cloudwatch:ListDashboards", {}, (response) => response.DashboardEntries),
    text: (entry) => entry.DashboardName,
    empty: () =>
      emptyState(
        "No dashboards",
        "A dashboard shows the metrics and alarms that matter to you on one page.",
        canCreate && button("Create your first dashboard", createDashboard),
      ),
  });
  return page(
    {
      title: "Dashboards",
      description: "Dashboards are shared by everyone in this account, in all Regions.",
      actions: canCreate && button("Create dashboard", createDashboard, "primary"),
    },
    card(list.element),
  );
}

function createDashboard() {
  const name = input({
    required: true,
    pattern: "[\\w\\-]{1,255}",
    "data-invalid": "Enter up to 255 letters, digits, hyphens and underscores.",
  });
  const starter = checkbox("Start with widgets for denied calls and latency", { checked: true });
  const body = () => JSON.stringify({ widgets: starter.control.checked ? starterWidgets() : [] });
  confirmChange({
    title: "Create dashboard",
    content: [field("Dashboard name", name), starter.element],
    confirm: "Create dashboard",
    async check() {
      // PutDashboard would replace a dashboard of the same name.
      const existing = await optional(call("cloudwatch:GetDashboard", { DashboardName: name.value }), /NotFound/);
      if (existing) {
        throw new InputError("The name is already in use", `There is already a dashboard named ${name.value}.`);
      }
    },
    changes: () => [
      { operation: "cloudwatch:PutDashboard", input: { DashboardName: name.value, DashboardBody: body() } },
    ],
    success: "Created the dashboard.",
    then: () => navigate(href(["dashboards", name.value])),
  });
}

function starterWidgets() {
  const { region } = route();
  const latency = ["Encrypt", "Decrypt", "GenerateDataKey"].map((label) => [
    "Strongroom",
    "Latency",
    "Service",
    "kms",
    "Operation",
    label,
    { label },
  ]);
  return [
    { title: "Denied calls", metrics: [["Strongroom", "DeniedCalls"]], stat: "Sum", stacked: true },
    { title: "Latency (p99, milliseconds)", metrics: latency, stat: "p99" },
  ].map((settings) => ({ type: "metric", width: 12, height: 6, properties: { ...settings, region, period: 300 } }));
}
