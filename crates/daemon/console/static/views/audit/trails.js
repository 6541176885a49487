// The trails that deliver this Region's events.

import { call } from "../../api/client.js";
import { pages } from "../../api/pages.js";
import { card, emptyState, muted, page, status } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { searchableTable } from "../../ui/filters.js";
import { dateTime } from "../../ui/format.js";
import { lazy } from "../../ui/loading.js";

export function trailList() {
  const list = searchableTable({
    label: "Trails",
    searchLabel: "Search trails",
    columns: [
      ["Name", (trail) => h("strong", {}, trail.Name)],
      ["Regions", (trail) => (trail.IsMultiRegionTrail ? `All, from ${trail.HomeRegion}` : trail.HomeRegion)],
      ["Bucket", (trail) => [trail.S3BucketName, h("small", {}, trail.S3KeyPrefix)]],
      ["Status", (trail) => lazy(delivery(trail))],
    ],
    source: () => pages("cloudtrail:DescribeTrails", {}, (response) => response.trailList),
    text: (trail) => trail.Name,
    empty: () => emptyState("No trails", ["Create one with ", h("code", {}, "aws cloudtrail create-trail"), "."]),
  });
  return page({ title: "Trails", description: "Trails deliver audit events as files." }, card(list.element));
}

/** @param {Trail} trail */
async function delivery({ TrailARN, HomeRegion }) {
  const found = await call("cloudtrail:GetTrailStatus", { Name: TrailARN }, HomeRegion);
  const last = found.LatestDeliveryTime && h("small", {}, "Last delivery: ", dateTime(found.LatestDeliveryTime));
  if (found.LatestDeliveryError) return [status("danger", "Failing"), h("small", {}, found.LatestDeliveryError), last];
  return [found.IsLogging ? status("success", "Logging") : muted("Stopped"), last];
}
