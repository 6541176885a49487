// The shared worker, which holds the credentials and signs all requests. It never sends credentials to a tab.

import { ApiError } from "../api/error.js";
import { withAccessKey, withToken } from "./identity.js";
import { readServerTime } from "./request.js";
import * as session from "./session.js";

const scope = /** @type {SharedWorkerGlobalScope} */ (/** @type {unknown} */ (self));
const restored = session.restore();

scope.onconnect = ({ ports: [port] }) => {
  port.onmessage = async ({ data: { id, request, owner } }) => {
    try {
      port.postMessage({ id, result: await handle(request, owner) });
    } catch (error) {
      port.postMessage({
        id,
        error: error instanceof ApiError ? error.details : { code: "ConsoleError", message: String(error) },
      });
    }
  };
};

/**
 * @param {WorkerRequest} request
 * @param {string | undefined} owner The person whom the tab serves.
 */
async function handle(request, owner) {
  await restored;
  switch (request.type) {
    case "state":
      return session.state();
    case "serverTime":
      return readServerTime();
    case "call":
      return session.call(request, owner);
    case "signIn":
      return session.begin(withAccessKey(request), request.region);
    case "signInWithToken":
      return session.begin(withToken(request), request.region);
    case "beginSso":
      return session.beginSso(request.isRetry);
    case "redeemSso":
      return session.redeemSso(request.query);
    case "finishSso":
      return session.finishSso(request);
    case "switchRole":
      return session.switchRole(request);
    case "leaveRole":
      return session.leaveRole();
    case "signOut":
      return session.signOut();
  }
}
