// Secrets and parameters as one tree. A folder is a prefix such as `shop/prod/`; a name's leading slash is ignored.

import { pages } from "../../api/pages.js";
import { may } from "../../app/own-access.js";
import { href } from "../../app/router.js";
import { matches } from "../../ui/filters.js";

/** @typedef {{ path: string, secret?: Secret, parameter?: Parameter }} Entry With neither, it is a folder. */
/** @typedef {AsyncGenerator<Entry[], Entry[]>} Entries */

export const TITLE = "Secrets and parameters";
/** The responses of each service that are sorted together. */
const BATCH_PAGES = 10;
const SECRET_NAME_LENGTH_MAX = 512;
/** Each service rejects a filter for a folder that only the other can have. */
const SECRET_FOLDER = /^[\w/+=.@-]*$/;
const PARAMETER_FOLDER = /^(?!aws|ssm)([\w.-]+\/){0,14}$/i;

/** @param {string} name */
export const pathOf = (name) => name.replace(/^\//, "");

const mayList = () => may("secretsmanager:ListSecrets", "ssm:DescribeParameters");

/** A person who may not list finds their folders on the home page. @param {string} folder */
export const folderHref = (folder) => (mayList() ? href(["secrets"], { folder }) : href(["home"]));

/**
 * Returns the breadcrumbs that lead to a secret, a parameter or a folder.
 * @param {string} path
 * @param {import("../../app/router.js").Query} [query]
 * @returns {[string, string][]}
 */
export function folderCrumbs(path, query = {}) {
  if (!mayList()) return [["Home", href(["home"])]];
  const levels = path.match(/[^/]*\/(?=.)/g) ?? [];
  return [TITLE, ...levels].map((label, depth) => [
    label.replace(/(?<=.)\/$/, ""),
    href(["secrets"], { ...query, folder: levels.slice(0, depth).join("") }),
  ]);
}

/**
 * @param {string} folder
 * @param {string} search
 * @returns {Entries}
 */
export async function* secretsIn(folder, search) {
  if (!SECRET_FOLDER.test(folder)) return [];
  const Values = [folder, `/${folder}`].map((prefix) => prefix.slice(0, SECRET_NAME_LENGTH_MAX));
  const Filters = folder ? [{ Key: "name", Values }] : undefined;
  /** @param {Secret} secret */
  const isWanted = ({ Name, Description, Tags = [] }) =>
    pathOf(Name).startsWith(folder) &&
    matches([Name, Description, ...Tags.map((tag) => `${tag.Key}=${tag.Value}`)].join("\n"), search);
  return yield* pages(
    "secretsmanager:ListSecrets",
    { Filters, MaxResults: 100, IncludePlannedDeletion: true, SortBy: "name", SortOrder: "asc" },
    ({ SecretList }) => SecretList.filter(isWanted).map((secret) => ({ path: pathOf(secret.Name), secret })),
  );
}

/**
 * DescribeParameters returns no tags, so the server searches for `KEY=VALUE`.
 * @param {string} folder
 * @param {string} search
 * @returns {Entries}
 */
export async function* parametersIn(folder, search) {
  if (!PARAMETER_FOLDER.test(folder)) return [];
  const [, key, value] = /^([^=]{1,128})=(.{0,256})$/.exec(search) ?? [];
  const ParameterFilters = [
    folder && { Key: "Path", Option: "Recursive", Values: [`/${folder.slice(0, -1)}`] },
    key && { Key: `tag:${key}`, ...(value && { Option: "BeginsWith", Values: [value] }) },
  ].filter(Boolean);
  /** @param {Parameter} parameter */
  const isWanted = ({ Name, Description }) => key || matches([Name, Description].join("\n"), search);
  return yield* pages("ssm:DescribeParameters", { ParameterFilters, MaxResults: 50 }, ({ Parameters }) =>
    Parameters.filter(isWanted).map((parameter) => ({ path: pathOf(parameter.Name), parameter })),
  );
}

/**
 * Reads several lists side by side. One that fails does not end the others.
 * @param {Entries[]} sources
 * @param {(error: unknown) => void} onError
 * @returns {Entries}
 */
export async function* merge(sources, onError) {
  const open = new Set(sources);
  /** @param {Entries} source */
  async function batch(source) {
    const entries = [];
    try {
      for (let count = 0; count < BATCH_PAGES && open.has(source); count++) {
        const { done, value } = await source.next();
        entries.push(...value);
        if (done) open.delete(source);
      }
    } catch (error) {
      open.delete(source);
      onError(error);
    }
    return entries;
  }
  for (;;) {
    const entries = (await Promise.all([...open].map(batch))).flat().sort((a, b) => a.path.localeCompare(b.path));
    if (open.size === 0) return entries;
    yield entries;
  }
}

/**
 * Returns a function that replaces the entries in subfolders with those folders, each once and before other entries.
 * @param {string} folder
 * @returns {(entries: Entry[]) => Entry[]}
 */
export function childrenOf(folder) {
  const seen = new Set();
  return (entries) => {
    const [folders, others] = /** @type {Entry[][]} */ ([[], []]);
    for (const entry of entries) {
      const path = entry.path.slice(0, entry.path.indexOf("/", folder.length) + 1);
      if (!path) others.push(entry);
      else if (!seen.has(path)) folders.push({ path });
      seen.add(path);
    }
    return [...folders, ...others];
  };
}
