// Addresses of views: #/REGION/PATH?QUERY. The address holds the Region, the resource, the tab and all filters.

/** @typedef {Record<string, string | undefined>} Query */

export const REGION_PATTERN = "[a-z]{2,}(-[a-z]+)+-[0-9]+";

let defaultRegion = "us-east-1";

/** @param {string} region The Region of an address that names none. */
export function setDefaultRegion(region) {
  defaultRegion = region;
}

/** Parses an address, by default the current one. */
export function route(address = location.hash) {
  const [, path, query] = /^#?\/?([^?]*)\??(.*)$/s.exec(address) ?? ["", "", ""];
  const segments = path.split("/").filter(Boolean).map(decode);
  const hasRegion = new RegExp(`^${REGION_PATTERN}$`).test(segments[0] ?? "");
  return {
    region: hasRegion ? segments[0] : defaultRegion,
    path: segments.slice(hasRegion ? 1 : 0),
    query: new URLSearchParams(query),
  };
}

/**
 * Returns a parameter of the current address.
 * @param {string} name
 */
export function parameter(name, fallback = "") {
  return route().query.get(name) ?? fallback;
}

/**
 * @param {string[]} path
 * @param {Query} [query] Empty values are omitted.
 */
export function href(path, query = {}, region = route().region) {
  const search = new URLSearchParams(Object.entries(query).flatMap(([name, value]) => (value ? [[name, value]] : [])));
  return `#/${[region, ...path].map(encodeURIComponent).join("/")}${search.size > 0 ? `?${search}` : ""}`;
}

/**
 * Updates parameters of the address without rendering the view again.
 * @param {Query} changes
 */
export function setParameters(changes) {
  const { path, query } = route();
  history.replaceState(null, "", href(path, { ...Object.fromEntries(query), ...changes }));
}

/** Opens an address as a link does, so that unsaved input is protected. @param {string} address */
export function follow(address) {
  location.hash = address;
}

/** Opens an address after a change has been saved. @param {string} address */
export function navigate(address) {
  if (address !== location.hash) history.pushState(null, "", address);
  reload();
}

/** Renders the current view again, with fresh data. */
export function reload() {
  window.dispatchEvent(new HashChangeEvent("hashchange"));
}

/** @param {string} segment */
function decode(segment) {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}
