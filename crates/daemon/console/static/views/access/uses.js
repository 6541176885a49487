// The uses of keys, secrets and parameters in the audit log. A use that could not be read is unknown, never absent.

import { call } from "../../api/client.js";
import { may } from "../../app/own-access.js";
import { route } from "../../app/router.js";
import { DAY_SECONDS, nowSeconds } from "../../ui/format.js";
import { isPrefix } from "./permission.js";

export const HISTORY_DAYS = 90;
const PAGES_MAX = 4;

export const historyStart = () => Math.floor(nowSeconds()) - HISTORY_DAYS * DAY_SECONDS;

/**
 * Returns the last time of each use, possibly several times, with the start of the search, the reasons why uses may
 * be missing, and the replicas whose uses are in other Regions.
 * @param {import("./change.js").Asset} asset
 * @param {string} [arn] Of a prefix, the beginning that all its ARNs share.
 */
export async function readUses({ Type, Name }, arn) {
  const [{ region }, StartTime] = [route(), historyStart()];
  const isStart = isPrefix({ Name });
  /** @param {string} [Marker] */
  async function read(Marker) {
    // An owner may read only the part of the log about its own resources.
    if (!arn || !may("cloudtrail:LookupEvents")) {
      return call("strongroom:ListResourceUses", { Resource: { Type, Name }, StartTime, Marker }, region);
    }
    const input = { Resource: isStart ? undefined : arn, Outcome: "success", Summarize: true, StartTime, Marker };
    const page = await call("strongroom:SearchEvents", input, region);
    return {
      ...page,
      Uses: page.Uses?.filter(({ Resource }) => (isStart ? Resource.startsWith(arn) : Resource === arn)),
    };
  }
  /** @type {ResourceUse[]} */
  const uses = [];
  /** @type {Set<string>} */
  const gaps = new Set();
  /** @type {string[]} */
  const replicas = [];
  let [start, Marker] = [StartTime, /** @type {string | undefined} */ (undefined)];
  for (let count = 0; count === 0 || (Marker && count < PAGES_MAX); count++) {
    const page = await read(Marker);
    uses.push(...(page.Uses ?? []));
    replicas.push(...(page.ReplicaArns ?? []));
    page.IncompleteReasons?.forEach((reason) => gaps.add(reason));
    // Only the first page covers the logs of all nodes.
    if (count === 0) start = Math.max(start, page.HistoryStart ?? 0);
    Marker = page.NextMarker;
  }
  if (Marker) gaps.add("Only the newest events were read. `strongroom access` reads all of them.");
  return { uses, start, gaps: [...gaps], replicas };
}
