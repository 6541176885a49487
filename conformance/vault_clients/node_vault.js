// Uses transit, KV and a login through node-vault. Its argument is the name of the token's user.
const assert = require("node:assert/strict");
const vault = require("node-vault")();

async function main() {
  const plaintext = Buffer.from("card 4111").toString("base64");
  await vault.approleLogin({ role_id: process.argv[2], secret_id: vault.token });
  await vault.transitCreateKey({ name: "node", type: "aes256-gcm96" });
  const encrypted = await vault.encryptData({ name: "node", plaintext });
  await vault.write("transit/keys/node/rotate", {});
  const { ciphertext } = (await vault.rewrapData({ name: "node", ciphertext: encrypted.data.ciphertext })).data;
  assert.match(ciphertext, /^vault:v2:/);
  assert.equal((await vault.decryptData({ name: "node", ciphertext })).data.plaintext, plaintext);
  assert.equal((await vault.transitReadKey({ name: "node" })).data.latest_version, 2);
  assert.ok((await vault.transitListKeys()).data.keys.includes("node"));

  await vault.write("secret/data/node/db", { data: { user: "app" } });
  await vault.update("secret/data/node/db", { data: { password: "hunter2" } });
  assert.deepEqual((await vault.read("secret/data/node/db")).data.data, { user: "app", password: "hunter2" });
  assert.deepEqual((await vault.list("secret/metadata/node")).data.keys, ["db"]);
  await vault.delete("secret/metadata/node/db");
  await assert.rejects(vault.read("secret/data/node/db"), (error) => error.response.statusCode === 404);

  await vault.tokenRenewSelf();
  await vault.tokenRevokeSelf();
  await assert.rejects(vault.tokenLookupSelf(), /permission denied/);
  console.log("done");
}

main();
