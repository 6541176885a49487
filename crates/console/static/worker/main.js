// The shared worker, which holds the credentials and signs all requests. Tabs never receive those credentials.

import { ApiError } from "../api/error.js";
import { withAccessKey, withToken } from "./identity.js";
import * as session from "./session.js";

const scope = /** @type {SharedWorkerGlobalScope} */ (/** @type {unknown} */ (self));

scope.onconnect = ({ ports: [port] }) => {
  port.onmessage = async ({ data: { id, request } }) => {
    try {
      port.postMessage({ id, result: await handle(request) });
    } catch (error) {
      port.postMessage({
        id,
        error: error instanceof ApiError ? error.details : { code: "ConsoleError", message: String(error) },
      });
    }
  };
};

/** @param {WorkerRequest} request */
async function handle(request) {
  switch (request.type) {
    case "state":
      return session.state();
    case "call":
      return session.call(request);
    case "signIn":
      return session.begin(await withAccessKey(request), request.region);
    case "signInWithToken":
      return session.begin(await withToken(request), request.region);
    case "switchRole":
      return session.switchRole(request);
    case "leaveRole":
      return session.leaveRole();
    case "signOut":
      return session.end();
  }
}
