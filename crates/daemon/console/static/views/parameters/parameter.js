// Functions shared by the views of a parameter.

import { call } from "../../api/client.js";
import { ApiError, optional } from "../../api/error.js";
import { collect, pages } from "../../api/pages.js";
import { keyLink } from "../../app/links.js";
import { ownAccess } from "../../app/own-access.js";
import { href } from "../../app/router.js";
import { muted } from "../../ui/content.js";
import { InputError } from "../../ui/problem.js";
import { isPrefix } from "../access/permission.js";

export const DEFAULT_KEY = "alias/aws/ssm";
export const DEFAULT_KEY_WARNING = `Everyone with ReadOnlyAccess can read values under ${DEFAULT_KEY}.`;
export const DESCRIPTION_HINT = "Anyone who can list parameters sees the description.";

/**
 * @param {{ Name: string }} parameter
 * @param {string[]} more Further path segments.
 */
export const parameterHref = ({ Name }, ...more) => href(["parameters", Name, ...more]);

/** @param {{ KeyId?: string }} version */
export const parameterKey = ({ KeyId }) => (KeyId ? keyLink(KeyId) : muted("None"));

/**
 * A parameter that is deleted and created again repeats its version numbers.
 * @param {{ Version: number, LastModifiedDate: number }} version
 */
export const versionId = ({ Version, LastModifiedDate }) => `${Version} ${LastModifiedDate}`;

/** @param {string} name */
export async function describeParameter(name) {
  // `a` and `/a` are one parameter.
  const Values = /^\/[^/]+$/.test(name) ? [name, name.slice(1)] : [name];
  const input = { ParameterFilters: [{ Key: "Name", Option: "Equals", Values }] };
  const [found] = await collect(
    pages("ssm:DescribeParameters", input, (response) => response.Parameters),
    1,
  );
  if (!found) throw new ApiError({ code: "ParameterNotFound", message: `There is no parameter ${name}.` });
  return { ...found, hasDefaultKey: await hasDefaultKey(found) };
}

/**
 * @param {string} name
 * @param {number} [version] The default is the latest.
 * @param {string} [region]
 */
export async function readParameter(name, version, region) {
  const input = { Name: version ? `${name}:${version}` : name, WithDecryption: true };
  const { Parameter } = await call("ssm:GetParameter", input, region);
  return { version: versionId(Parameter), text: Parameter.Value };
}

/**
 * Returns the change that stores a new version with exactly these settings.
 * @param {ParameterVersion} settings
 * @param {unknown} Value
 * @returns {Change}
 */
export function overwrite({ Name, Type, KeyId, Tier, Description, AllowedPattern }, Value) {
  return {
    operation: "ssm:PutParameter",
    input: { Name, Value, Type, KeyId, Tier, Description, AllowedPattern, Overwrite: true },
  };
}

/** Throws unless the page still shows the latest version. @param {Parameter} shown */
export async function checkUnchanged(shown) {
  const stored = await describeParameter(shown.Name);
  if (versionId(stored) === versionId(shown)) return;
  throw new InputError("Someone else has changed this parameter", "Nothing was changed. Open it again to see it.");
}

/** An ID or ARN is recognized only if the user may describe the key. @param {ParameterVersion} version */
async function hasDefaultKey({ KeyId }) {
  if (!KeyId) return false;
  const alias = /alias\/.*/.exec(KeyId)?.[0];
  if (alias) return alias === DEFAULT_KEY;
  const response = await optional(call("kms:DescribeKey", { KeyId }), /^AccessDenied|NotFound/);
  return response?.KeyMetadata.KeyManager === "AWS";
}

/**
 * The person may not describe parameters, and a read would be recorded as a use of the value.
 * @param {string} path It begins with a slash.
 */
export async function sharedParameterExists(path) {
  const given = ownAccess().Permissions.filter((held) => held.Type === "parameter");
  const folder = given.find((held) => isPrefix(held) && path.startsWith(held.Name.slice(0, -1)));
  if (!folder || given.some((held) => held.Name === path)) return true;
  // This sorts just before the path, because "~" follows every character of a name.
  const Marker = `${path.slice(0, -1)}${String.fromCharCode(path.charCodeAt(path.length - 1) - 1)}~`;
  const { Names } = await call("strongroom:ListOwnNames", { Type: "parameter", Prefix: folder.Name, Marker });
  return Names.includes(path);
}
