// The two files that describe the server. Neither needs credentials.

import { ApiError } from "./error.js";

const TIMEOUT_MILLISECONDS = 60_000;

/** @returns {Promise<Config>} */
export const readConfig = async () => JSON.parse(await read("/config.json"));

/** Returns a settings file with placeholders such as `@REGION@`. */
export const readSettingsTemplate = () => read("/settings-template.txt");

/** @param {string} path */
async function read(path) {
  const response = await fetch(path, { signal: AbortSignal.timeout(TIMEOUT_MILLISECONDS) }).catch(() => undefined);
  if (!response?.ok) throw new ApiError({ code: "NetworkError", message: `The server did not return ${path}.` });
  return response.text();
}
