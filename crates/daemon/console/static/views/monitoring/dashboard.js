// Shows and edits one dashboard.

import { localArn } from "../../api/arn.js";
import { call } from "../../api/client.js";
import { may } from "../../app/own-access.js";
import { href, navigate, route } from "../../app/router.js";
import { button, menu, menuItem } from "../../ui/buttons.js";
import { card, emptyState, note, page } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { fill, h } from "../../ui/dom.js";
import { editor, field, input, integerInput, select } from "../../ui/fields.js";
import { refreshButton } from "../../ui/filters.js";
import { parseJsonInput } from "../../ui/form.js";
import { DAY_SECONDS, dateTime, indentJson } from "../../ui/format.js";
import { icon } from "../../ui/icons.js";
import { InputError } from "../../ui/problem.js";
import { loadAlarm } from "./alarms.js";
import { DENIED_CALLS, metricFields } from "./metric-fields.js";
import { rangeFilter } from "./metrics.js";
import { DEFAULT_SIZE, GRID_COLUMNS, renderWidget, widgetTitle } from "./widgets.js";

/** @typedef {import("./widgets.js").Widget} Widget */
/** @typedef {{ name: string, source: string, body: { start?: string, end?: string, widgets?: Widget[] } }} Dashboard */

const WIDGET_ROWS_MAX = 1000;

/** @param {string} name */
export async function dashboardPage(name) {
  const source = await readSource(name);
  /** @type {Dashboard} */
  const dashboard = { name, source, body: JSON.parse(source) };
  const { start = "", end, widgets = [] } = dashboard.body;
  const until = end ? Date.parse(end) / 1000 : undefined;
  const grid = h("div", { class: "dashboard" });
  const ordered = widgets.toSorted((a, b) => (a.y ?? Infinity) - (b.y ?? Infinity) || (a.x ?? 0) - (b.x ?? 0));
  const canEdit = may("cloudwatch:PutDashboard");
  /** @param {Widget} widget */
  const actionsOf = (widget) =>
    menu(
      [icon("more"), h("span", { class: "visually-hidden" }, `Actions for widget ${widgetTitle(widget)}`)],
      canEdit && menuItem("Edit", () => editWidget(dashboard, ordered, widget)),
      canEdit && menuItem("Remove", () => removeWidget(dashboard, widget)),
    );
  const draw = () =>
    fill(
      grid,
      ordered.map((widget) => renderWidget(widget, { seconds: range.seconds(), until }, actionsOf(widget))),
    );
  const range = rangeFilter(draw, defaultSeconds(start, until));
  draw();
  const actions = [
    range.element,
    refreshButton(draw),
    menu(
      "Actions",
      canEdit && menuItem("View/edit source", () => editSource(dashboard)),
      may("cloudwatch:DeleteDashboards") && menuItem("Delete dashboard", () => deleteDashboard(name)),
    ),
    canEdit && button("Add widget", () => addWidget(dashboard), "primary"),
  ];
  return page(
    {
      title: name,
      parents: [["Dashboards", href(["dashboards"])]],
      actions,
      description: until && ["The time range ends at ", dateTime(until), "."],
    },
    widgets.length > 0 ? grid : card(emptyState("No widgets", "Add a metric, an alarm or a text.")),
  );
}

/** @param {string} DashboardName */
async function readSource(DashboardName) {
  return (await call("cloudwatch:GetDashboard", { DashboardName })).DashboardBody;
}

/**
 * @param {string} start A negative ISO 8601 duration such as "-PT6H", or a time.
 * @param {number} [until]
 */
function defaultSeconds(start, until = Date.now() / 1000) {
  const match = /^-P(?:(\d+)M)?(?:(\d+)W)?(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?)?$/.exec(start);
  const units = [30 * DAY_SECONDS, 7 * DAY_SECONDS, DAY_SECONDS, 3600, 60];
  const seconds = match
    ? units.reduce((sum, unit, index) => sum + unit * Number(match[index + 1] ?? 0), 0)
    : until - Date.parse(start) / 1000;
  return seconds > 0 ? Math.ceil(seconds / 60) * 60 : undefined;
}

/**
 * Confirms a new body. It is not saved if someone else has changed the dashboard since it was opened.
 * @param {Dashboard} dashboard
 * @param {() => string} body
 * @param {Omit<import("../../ui/dialog.js").ChangeDialog, "changes" | "success">} dialog
 */
function save({ name, source }, body, dialog) {
  confirmChange({
    ...dialog,
    changes: () => [{ operation: "cloudwatch:PutDashboard", input: { DashboardName: name, DashboardBody: body() } }],
    async check() {
      await dialog.check?.();
      if ((await readSource(name)) !== source) {
        throw new InputError(
          "Someone else has changed this dashboard",
          "Open the dashboard again, and repeat your change.",
        );
      }
    },
    success: "Saved the dashboard.",
  });
}

/** @param {Dashboard} dashboard */
function editSource(dashboard) {
  const source = editor(indentJson(dashboard.source), 18);
  const content = field(
    "Dashboard body",
    source,
    "CloudWatch's dashboard body format, with metric, text and alarm widgets.",
  );
  save(dashboard, () => source.value, {
    title: "Dashboard source",
    content,
    confirm: "Save",
    check: async () => parseJsonInput("dashboard body", source.value),
  });
}

/**
 * Moving or resizing a widget discards all fixed coordinates, so that the widgets flow in their order.
 * @param {Dashboard} dashboard
 * @param {Widget[]} ordered
 * @param {Widget} widget
 */
function editWidget(dashboard, ordered, widget) {
  const position = integerInput(ordered.indexOf(widget) + 1, 1, ordered.length);
  const width = integerInput(widget.width ?? DEFAULT_SIZE, 1, GRID_COLUMNS);
  const height = integerInput(widget.height ?? DEFAULT_SIZE, 1, WIDGET_ROWS_MAX);
  const settings = editor(JSON.stringify(widget.properties ?? {}, null, 2), 12);
  function body() {
    const edited = {
      ...widget,
      width: width.valueAsNumber,
      height: height.valueAsNumber,
      properties: parseJsonInput("widget", settings.value),
    };
    const widgets = ordered.filter((other) => other !== widget).toSpliced(position.valueAsNumber - 1, 0, edited);
    const isMoved = [position, width, height].some((control) => control.value !== control.defaultValue);
    return JSON.stringify({
      ...dashboard.body,
      widgets: isMoved ? widgets.map((each) => ({ ...each, x: undefined, y: undefined })) : widgets,
    });
  }
  const layout = h(
    "div",
    { class: "field-row" },
    field("Position", position),
    field("Width (of 24 columns)", width),
    field("Height", height),
  );
  save(dashboard, body, { title: "Edit widget", content: [layout, field("Properties", settings)], confirm: "Save" });
}

/**
 * @param {Dashboard} dashboard
 * @param {Widget} widget
 */
function removeWidget(dashboard, widget) {
  const body = () =>
    JSON.stringify({ ...dashboard.body, widgets: dashboard.body.widgets?.filter((other) => other !== widget) });
  save(dashboard, body, {
    title: "Remove widget",
    content: note(`Remove “${widgetTitle(widget)}” from this dashboard?`),
    confirm: "Remove widget",
    variant: "danger",
  });
}

/** @param {Dashboard} dashboard */
function addWidget(dashboard) {
  const { region } = route();
  const type = select([
    ["timeSeries", "Line"],
    ["stacked", "Stacked bars"],
    ["singleValue", "Number"],
    ["alarm", "Alarm status"],
    ["text", "Text"],
  ]);
  const [title, alarm, text, metric] = [
    input({ required: true }),
    input({ required: true }),
    editor("", 6),
    metricFields(DENIED_CALLS),
  ];
  const fields = { title: field("Title", title), alarm: field("Alarm name", alarm), text: field("Markdown", text) };
  function update() {
    fields.title.hidden = type.value === "text";
    fields.text.hidden = type.value !== "text";
    fields.alarm.hidden = type.value !== "alarm";
    metric.element.hidden = ["alarm", "text"].includes(type.value);
  }
  /** @returns {Widget} */
  function widget() {
    if (type.value === "text") return { type: "text", width: 24, height: 2, properties: { markdown: text.value } };
    if (type.value === "alarm") {
      return {
        type: "alarm",
        width: 12,
        height: 3,
        properties: { title: title.value, alarms: [localArn("cloudwatch", `alarm:${alarm.value}`)] },
      };
    }
    const { Namespace, MetricName, Dimensions = [], Stat: stat, Period: period } = metric.value();
    const metrics = [[Namespace, MetricName, ...Dimensions.flatMap(({ Name, Value }) => [Name, Value])]];
    const view = type.value === "stacked" ? { view: "timeSeries", stacked: true } : { view: type.value };
    return {
      type: "metric",
      width: 12,
      height: type.value === "singleValue" ? 3 : 6,
      properties: { title: title.value, region, metrics, stat, period, ...view },
    };
  }
  type.addEventListener("input", update);
  update();
  save(dashboard, () => JSON.stringify({ ...dashboard.body, widgets: [...(dashboard.body.widgets ?? []), widget()] }), {
    title: "Add widget",
    content: [field("Widget type", type), Object.values(fields), metric.element],
    confirm: "Add widget",
    check: async () => type.value === "alarm" && loadAlarm(alarm.value),
  });
}

/** @param {string} name */
function deleteDashboard(name) {
  confirmChange({
    title: "Delete dashboard",
    content: note(`Delete ${name} for everyone in this account? This cannot be undone.`),
    confirm: "Delete dashboard",
    variant: "danger",
    changes: () => [{ operation: "cloudwatch:DeleteDashboards", input: { DashboardNames: [name] } }],
    success: `Deleted dashboard ${name}.`,
    then: () => navigate(href(["dashboards"])),
  });
}
