// The tab's connection to the shared worker, and its copy of the session state.

import { ApiError } from "./error.js";

const WORKER_URL = "/worker/main.js";

/** @type {Map<number, PromiseWithResolvers<any>>} */
const pending = new Map();
const states = new BroadcastChannel("session");
let nextId = 0;
/** @type {MessagePort} */
let port;
/** @type {Session | undefined} */
let latest;

/**
 * Connects to the worker. `onChange` receives the current session state and every later one.
 * @param {(state: SessionState) => void} onChange
 */
export async function connect(onChange) {
  const policy = window.trustedTypes?.createPolicy("worker", { createScriptURL: () => WORKER_URL });
  const worker = new SharedWorker(policy?.createScriptURL(WORKER_URL) ?? WORKER_URL, { type: "module" });
  worker.onerror = () => pending.forEach(({ reject }) => reject(new Error("The signing worker failed to start.")));
  port = worker.port;
  port.onmessage = ({ data }) => settle(data);
  /** @param {SessionState} state */
  const update = (state) => {
    latest = state.session ?? latest;
    onChange(state);
  };
  states.onmessage = ({ data }) => update(data);
  update(await request({ type: "state" }));
}

/** Afterwards, no request is sent or answered, and the session state no longer changes. */
export function disconnect() {
  states.close();
  port.close();
  pending.clear();
}

/**
 * @param {WorkerRequest} message
 * @returns {Promise<any>}
 * @throws {ApiError}
 */
export function request(message) {
  const reply = Promise.withResolvers();
  pending.set(nextId, reply);
  port.postMessage({ id: nextId++, request: message, owner: latest?.owner });
  return reply.promise;
}

/** Returns the session under which the current view was opened. */
export function session() {
  if (!latest) throw new Error("You are not signed in.");
  return latest;
}

/** @param {WorkerReply} reply */
function settle({ id, result, error }) {
  if (error) pending.get(id)?.reject(new ApiError(error));
  else pending.get(id)?.resolve(result);
  pending.delete(id);
}
