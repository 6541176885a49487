// The KMIP spaces that have objects. No operation lists spaces, so they are collected from their objects.

import { call } from "../api/client.js";
import { mapPages, pages } from "../api/pages.js";
import { resourceLink } from "../app/links.js";
import { href } from "../app/router.js";
import { link } from "../ui/buttons.js";
import { card, chips, emptyState, lines, page } from "../ui/content.js";
import { h } from "../ui/dom.js";
import { searchableTable } from "../ui/filters.js";
import { lazy, shared } from "../ui/loading.js";

const REQUESTS_MAX = 10;

export function spaceList() {
  const list = searchableTable({
    label: "KMIP spaces",
    searchLabel: "Search spaces",
    columns: [
      ["Space", ({ name }) => h("strong", {}, name)],
      ["Clients", ({ details }) => lazy(details().then(({ Clients }) => chips(Clients.map(clientLink))))],
      [
        "KMS keys",
        ({ details }) => lazy(details().then(({ ObjectKeyArns }) => lines(ObjectKeyArns.map(resourceLink)))),
      ],
    ],
    source: spaces,
    text: (space) => space.name,
    empty: () => emptyState("No KMIP spaces", "A space appears here once a client has stored an object in it."),
    requestsMax: REQUESTS_MAX,
  });
  const description = "Databases and other KMIP clients keep their keys in spaces.";
  return page({ title: "KMIP spaces", description }, card(list.element));
}

function spaces() {
  const seen = new Set();
  return mapPages(
    pages("kmip:ListObjects", {}, (response) => response.Objects.map((object) => object.Space)),
    (names) =>
      names
        .filter((name) => !seen.has(name) && seen.add(name))
        .sort()
        .map((name) => ({ name, details: shared(() => call("kmip:DescribeSpace", { Space: name })) })),
  );
}

/** @param {{ UserName: string }} client */
const clientLink = ({ UserName }) => link(UserName, href(["users", UserName], { tab: "credentials" }));
