// The KMIP spaces that have a client or an object.

import { call } from "../api/client.js";
import { pages } from "../api/pages.js";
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
    empty: () => emptyState("No KMIP spaces", ["Add a client with ", h("code", {}, "strongroom kmip enroll"), "."]),
    requestsMax: REQUESTS_MAX,
  });
  const description = "Databases and other KMIP clients keep their keys in spaces.";
  return page({ title: "KMIP spaces", description }, card(list.element));
}

function spaces() {
  return pages("kmip:ListSpaces", {}, (response) =>
    response.Spaces.map((name) => ({ name, details: shared(() => call("kmip:DescribeSpace", { Space: name })) })),
  );
}

/** @param {{ UserName: string }} client */
const clientLink = ({ UserName }) => link(UserName, href(["users", UserName], { tab: "credentials" }));
