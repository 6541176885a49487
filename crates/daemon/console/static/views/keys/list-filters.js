// The filters and the order of the key list. Their values are kept in the address.

import { parameter, setParameters } from "../../app/router.js";
import { h } from "../../ui/dom.js";
import { plainOptions } from "../../ui/fields.js";
import { searchBox, searchFilter, selectFilter } from "../../ui/filters.js";
import { ORIGIN_LABELS } from "./key.js";

/** @typedef {[value: string, label: string][]} Options */

const SPECS = `SYMMETRIC_DEFAULT RSA_2048 RSA_3072 RSA_4096 ECC_NIST_P256 ECC_NIST_P384 ECC_NIST_P521 ECC_SECG_P256K1
  ECC_NIST_EDWARDS25519 SM2 HMAC_224 HMAC_256 HMAC_384 HMAC_512 ML_DSA_44 ML_DSA_65 ML_DSA_87 ML_KEM_512 ML_KEM_768
  ML_KEM_1024`.split(/\s+/);

/** @type {(prefix: string) => Options} */
const days = (prefix) => ["30", "90", "365", "730"].map((value) => [value, `${prefix} ${value} days`]);

/** @type {[filter: string, label: string, options: Options][]} */
const FILTERS = [
  [
    "state",
    "Status",
    [
      ["Enabled", "Enabled"],
      ["Disabled", "Disabled"],
      ["PendingDeletion,PendingReplicaDeletion", "Pending deletion"],
      ["PendingImport", "Pending import"],
      ["Unavailable", "Unavailable"],
    ],
  ],
  ["spec", "Key spec", plainOptions(SPECS)],
  ["origin", "Origin", Object.entries(ORIGIN_LABELS)],
  [
    "rotation",
    "Rotation",
    [
      ["on", "Rotation on"],
      ["off", "Rotation off"],
    ],
  ],
  ["material-older-than", "Material age", days("Older than")],
  ["unused-for", "Last use", days("Unused for")],
];

/** @type {Options} */
const SEARCHES = [
  ["name", "Alias or key ID"],
  ["description", "Description"],
  ["tag", "Tag (key or key=value)"],
];

/** @type {Options} */
const ORDERS = [
  ["alias", "Sort by alias"],
  ["-alias", "Sort by alias, descending"],
  ["description", "Sort by description"],
  ["tag", "Sort by a tag's value"],
  ["state", "Sort by status"],
  ["spec", "Sort by key spec"],
  ["origin", "Sort by origin"],
  ["rotation", "Sort by next rotation"],
  ["-created", "Newest first"],
  ["created", "Oldest first"],
  ["material", "Oldest material first"],
  ["last-used", "Least recently used first"],
  ["-last-used", "Most recently used first"],
];

/** @param {() => void} onChange */
export function keyFilters(onChange) {
  const by = selectFilter("Search by", "by", SEARCHES, onChange);
  const order = selectFilter("Order", "sort", withValueOfAddress("sort", "Sort by", ORDERS), () => {
    sortTag.hidden = order.value !== "tag";
    onChange();
  });
  const sortTag = searchBox("Tag key to sort by", parameter("sort-tag"), (key) => {
    setParameters({ "sort-tag": key });
    onChange();
  });
  sortTag.hidden = order.value !== "tag";
  const selectors = FILTERS.map(([name, label, options]) => {
    const all = withValueOfAddress(name, label, [["", `Any ${label.toLowerCase()}`], ...options]);
    return { name, control: selectFilter(label, name, all, onChange) };
  });
  return {
    search: [searchFilter("Search keys", onChange), by, order, sortTag],
    selectors: h(
      "div",
      { class: "filter-row" },
      selectors.map(({ control }) => control),
    ),
    sort() {
      if (order.value !== "tag") return order.value;
      return parameter("sort-tag") ? `tag:${parameter("sort-tag")}` : "alias";
    },
    /** @returns {Record<string, string>} */
    values: () => ({
      [by.value]: parameter("search"),
      ...Object.fromEntries(selectors.map(({ name, control }) => [name, control.value])),
    }),
  };
}

/**
 * An address can hold any value of the API, such as 45 days. The server names one that is invalid.
 * @param {string} name
 * @param {string} label
 * @param {Options} options
 * @returns {Options}
 */
function withValueOfAddress(name, label, options) {
  const wanted = parameter(name);
  return !wanted || options.some(([value]) => value === wanted)
    ? options
    : [...options, [wanted, `${label}: ${wanted}`]];
}
