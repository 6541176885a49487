// Keeps one record in IndexedDB, which can hold keys that cannot be exported. Operations run in the order of the calls.

const STORE = "session";
const KEY = "current";

/** @type {Promise<IDBDatabase> | undefined} */
let database;

/** @returns {Promise<any>} */
export function load() {
  return transact("readonly", (store) => store.get(KEY));
}

/** @param {object} record */
export function save(record) {
  return transact("readwrite", (store) => store.put(record, KEY));
}

/**
 * Resolves when the transaction has committed. Does nothing in a browser that allows no storage.
 * @param {IDBTransactionMode} mode
 * @param {(store: IDBObjectStore) => IDBRequest} operation
 */
async function transact(mode, operation) {
  const opened = await (database ??= open()).catch(() => undefined);
  if (!opened) return undefined;
  const transaction = opened.transaction(STORE, mode, { durability: "strict" });
  const request = operation(transaction.objectStore(STORE));
  return new Promise((resolve, reject) => {
    transaction.oncomplete = () => resolve(request.result);
    transaction.onabort = () => reject(transaction.error);
  });
}

/** @returns {Promise<IDBDatabase>} */
function open() {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open("strongroom");
    request.onupgradeneeded = () => request.result.createObjectStore(STORE);
    request.onsuccess = () => {
      // The browser closes the connection when the user clears the site's data.
      request.result.onclose = () => (database = undefined);
      resolve(request.result);
    };
    request.onerror = () => reject(request.error);
  });
}
