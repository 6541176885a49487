// Functions shared by the views of a parameter.

import { call } from "../../api/client.js";
import { ApiError } from "../../api/error.js";
import { collect, pages } from "../../api/pages.js";
import { keyLink } from "../../app/links.js";
import { href } from "../../app/router.js";
import { muted } from "../../ui/content.js";
import { InputError } from "../../ui/problem.js";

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
  return found;
}

/**
 * @param {string} name
 * @param {number | string} [version] The default is the latest.
 * @param {string} [region]
 */
export async function readParameter(name, version, region) {
  const input = { Name: version ? `${name}:${version}` : name, WithDecryption: true };
  const { Parameter } = await call("ssm:GetParameter", input, region);
  return { version: String(Parameter.Version), text: Parameter.Value };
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

/**
 * Returns the type and key for a value from an earlier version. They are the latest version's, unless that would move
 * the value to the default key or leave it unencrypted.
 * @param {ParameterVersion} latest
 * @param {ParameterVersion} earlier
 */
export function protection(latest, earlier) {
  const isWeaker = earlier.KeyId && (!latest.KeyId || latest.KeyId === DEFAULT_KEY);
  const { Type, KeyId } = isWeaker ? earlier : latest;
  return { Type, KeyId };
}

/** Throws unless the page still shows the latest version. @param {Parameter} shown */
export async function checkUnchanged(shown) {
  const stored = await describeParameter(shown.Name);
  if (stored.Version === shown.Version && stored.LastModifiedDate === shown.LastModifiedDate) return;
  throw new InputError("Someone else has changed this parameter", "Nothing was changed. Open it again to see it.");
}
