// A development server with ACME, an identity provider and a rotation function, and clients that record their calls.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { Agent, createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

export const REGION = "us-east-1";
/** The account of the rotation function. Other tests take a new account each. */
export const FUNCTION_ACCOUNT = "400000000000";
export const FUNCTION = `arn:aws:lambda:${REGION}:${FUNCTION_ACCOUNT}:function:rotate`;

const PROVIDERS = fileURLToPath(new URL("../../support/oidc.toml", import.meta.url));

export class Server {
  /** The calls that succeeded, as `SERVICE:Operation` with the name under which the service signs. */
  succeeded = new Set();
  /** The calls that the server answered with an error. */
  failed = new Set();
  folder = mkdtempSync(join(tmpdir(), "strongroom-"));
  #accounts = Number(FUNCTION_ACCOUNT);
  // S3 Control puts the account before the host name. Every name resolves to this server.
  #agent = new Agent({
    keepAlive: true,
    lookup: (_name, { all }, done) => done(null, all ? [{ address: "127.0.0.1", family: 4 }] : "127.0.0.1", 4),
  });
  // It never answers, so that a rotation stays in progress.
  #function = createServer();
  #process;

  async start() {
    await once(this.#function.listen(0, "127.0.0.1"), "listening");
    const options = ["--data", join(this.folder, "data"), "--listen", "127.0.0.1:0", "--json", "--quiet"];
    options.push("--acme", "127.0.0.1:0", "--oidc", PROVIDERS);
    options.push("--rotation", `${FUNCTION}=http://127.0.0.1:${this.#function.address().port}`);
    this.#process = spawn(process.env.STRONGROOM, ["dev", ...options], { stdio: ["ignore", "pipe", "inherit"] });
    for await (const line of createInterface(this.#process.stdout)) {
      this.endpoint = JSON.parse(line).endpoint.replace("127.0.0.1", "localhost");
      return;
    }
    throw new Error("the server exited before it was ready");
  }

  async stop() {
    this.#agent.destroy();
    this.#function.close().closeAllConnections();
    if (this.#process?.kill()) await once(this.#process, "exit");
    rmSync(this.folder, { recursive: true });
  }

  newAccount() {
    this.#accounts += 1;
    return String(this.#accounts);
  }

  /** Returns a client that never retries. `caller` is an account ID, or credentials from IAM or STS. */
  connect(Client, caller, region = REGION) {
    const key = typeof caller === "string" ? { AccessKeyId: caller, SecretAccessKey: "test" } : caller;
    const client = new Client({
      endpoint: this.endpoint,
      region,
      credentials: {
        accessKeyId: key.AccessKeyId,
        secretAccessKey: key.SecretAccessKey,
        sessionToken: key.SessionToken,
      },
      maxAttempts: 1,
      forcePathStyle: true,
      requestHandler: { httpAgent: this.#agent },
    });
    const record =
      (next, { commandName }) =>
      async (request) => {
        const { defaultSigningName } = client.config;
        const call = `${defaultSigningName}:${commandName.replace(/Command$/, "")}`;
        try {
          const response = await next(request);
          this.succeeded.add(call);
          return response;
        } catch (error) {
          if (error.$response) this.failed.add(call);
          throw error;
        }
      };
    client.middlewareStack.add(record, { step: "initialize" });
    return client;
  }

  /** Runs a command of the CloudHSM CLI against a cluster. */
  cloudhsm(cluster, command, variables = {}) {
    const env = {
      ...process.env,
      STRONGROOM_PKCS11: join(this.folder, "data/hsm", cluster, "pkcs11.toml"),
      ...variables,
    };
    execFileSync(process.env.STRONGROOM, ["cloudhsm", ...command.split(" ")], { env });
  }

  /** Runs openssl in the server's folder, with these files, and returns what it prints. */
  openssl(command, files = {}) {
    for (const [name, content] of Object.entries(files)) writeFileSync(join(this.folder, name), content);
    return execFileSync("openssl", command.split(" "), { cwd: this.folder, encoding: "utf8", stdio: "pipe" });
  }

  /** Returns a self-signed RSA certificate, whose key is in the file `owner.key`. */
  ownerCertificate() {
    // Three primes are found faster than two.
    const key = "-newkey rsa:2048 -pkeyopt rsa_keygen_primes:3 -nodes -keyout owner.key";
    this.owner ??= this.openssl(`req -x509 ${key} -subj /CN=Owner`);
    return this.owner;
  }
}
