// Runs npm's oidc-provider on a free port of 127.0.0.1, and prints its address and public keys.
// A POST to /control takes it down, or sets a `mistake` such as "query state" or "claim nonce". With `keep`, it
// rotates the signing key and keeps that many older keys. It returns the last ID token.
// `options` can add a TLS listener, a client secret, and a token endpoint on another origin.

import { generateKeyPairSync, randomUUID, sign } from "node:crypto";
import { createServer } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { createRequire } from "node:module";
import { text } from "node:stream/consumers";

const require = createRequire(new URL("../../crates/daemon/console/", import.meta.url));
const { default: Provider } = await import(require.resolve("oidc-provider"));

const [issuer, clientId, people] = [process.argv[2], process.argv[3], JSON.parse(process.argv[4])];
const options = JSON.parse(process.argv[5]);
const method = options.method ?? "none";
const jwk = (key, kid) => ({ ...key.export({ format: "jwk" }), kid, alg: "ES256", use: "sig" });
const FORM = `<!doctype html><link rel="icon" href="data:,"><h1>Provider</h1>
  <form method="post"><label>Name <input name="name" autofocus></label><button>Log in</button></form>`;
const WRONG = "https://other.example.com";
let mistake, provider, serve, lastToken;
let pairs = [];

const configuration = () => ({
  clientAuthMethods: [method],
  clients: [
    {
      client_id: clientId,
      // Only a native client may redirect to any port of the loopback interface.
      application_type: "native",
      redirect_uris: ["http://127.0.0.1/sso.html", "http://127.0.0.1/callback"],
      token_endpoint_auth_method: method,
      client_secret: options.secret,
      id_token_signed_response_alg: "ES256",
    },
  ],
  jwks: { keys: pairs.map(({ privateKey, kid }) => jwk(privateKey, kid)) },
  cookies: { keys: ["test"] },
  claims: { email: ["email"], profile: ["groups"] },
  conformIdTokenClaims: false,
  clientBasedCORS: () => true,
  features: { devInteractions: { enabled: false } },
  findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, ...people[sub] }) }),
});

async function alter(context, next) {
  await next();
  lastToken = context.body?.id_token ?? lastToken;
  if (options.tokenOrigin && context.body?.token_endpoint) context.body.token_endpoint = `${options.tokenOrigin}/token`;
  const [place, name] = mistake?.split(" ") ?? [];
  const redirect = context.response.get("location");
  if (place === "query" && redirect?.includes("code=")) {
    const url = new URL(redirect);
    url.searchParams.set(name, WRONG);
    context.set("location", url.href);
  }
  if (place !== "claim" || !context.body?.id_token) return;
  const [header, payload] = context.body.id_token.split(".");
  const claims = { ...JSON.parse(Buffer.from(payload, "base64url")), [name]: WRONG };
  const signed = `${header}.${Buffer.from(JSON.stringify(claims)).toString("base64url")}`;
  const signature = sign("sha256", Buffer.from(signed), { key: pairs[0].privateKey, dsaEncoding: "ieee-p1363" });
  context.body = { ...context.body, id_token: `${signed}.${signature.toString("base64url")}` };
}

function rotate(keep) {
  pairs = [{ ...generateKeyPairSync("ec", { namedCurve: "P-256" }), kid: randomUUID() }, ...pairs.slice(0, keep)];
  provider = new Provider(issuer, configuration());
  provider.use(alter);
  serve = provider.callback();
}

async function interact(request, response) {
  const { prompt, params, session } = await provider.interactionDetails(request, response);
  if (prompt.name === "login" && request.method === "GET")
    return response.setHeader("content-type", "text/html").end(FORM);
  const form = new URLSearchParams(await text(request));
  const accountId = form.get("name") ?? session.accountId;
  const grant = new provider.Grant({ accountId, clientId });
  grant.addOIDCScope(params.scope);
  const result = { login: { accountId }, consent: { grantId: await grant.save() } };
  return provider.interactionFinished(request, response, result);
}

let isDown = false;
async function respond(request, response) {
  if (request.url === "/control") {
    const control = JSON.parse(await text(request));
    ({ isDown, mistake } = control);
    if ("keep" in control) rotate(control.keep);
    response.end(lastToken);
  } else if (isDown) request.socket.destroy();
  else if (request.url.startsWith("/interaction/")) await interact(request, response);
  else serve(request, response);
}

rotate(0);
if (options.tls) createTlsServer(options.tls, respond).listen(new URL(issuer).port, "127.0.0.1");
const server = createServer(respond).listen(0, "127.0.0.1", () => {
  const keys = [jwk(pairs[0].publicKey, pairs[0].kid)];
  console.log(JSON.stringify({ url: `http://127.0.0.1:${server.address().port}`, keys }));
});
