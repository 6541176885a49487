// Encodes requests and decodes responses in the JSON, Query and S3 protocols.

import { uriEncode } from "./sigv4.js";
import { parseXml } from "./xml.js";

/**
 * @typedef {object} Protocol
 * @property {(action: string, input: Record<string, any>) => import("./sigv4.js").HttpRequest} encode
 * @property {(action: string, body: string) => any} decode
 */

/** @type {Record<string, string>} */
const BUCKET_SUBRESOURCES = {
  GetBucketEncryption: "encryption",
  GetBucketPolicy: "policy",
  GetBucketPolicyStatus: "policyStatus",
  GetBucketVersioning: "versioning",
  GetPublicAccessBlock: "publicAccessBlock",
};

/** @type {Protocol} */
const S3 = {
  encode(action, { Bucket, ContinuationToken }) {
    const request = { method: /** @type {const} */ ("GET"), headers: {}, body: "" };
    if (action !== "ListBuckets") {
      return { ...request, path: `/${uriEncode(Bucket)}`, query: `${BUCKET_SUBRESOURCES[action]}=` };
    }
    // ListBuckets returns each bucket's Region only if the request has a parameter.
    const token = ContinuationToken ? `continuation-token=${uriEncode(ContinuationToken)}&` : "";
    return { ...request, path: "/", query: `${token}max-buckets=1000` };
  },
  decode: (action, body) => (action === "GetBucketPolicy" ? { Policy: body } : parseXml(body)),
};

/**
 * Each service by its prefix in IAM actions, which is its signing name unless one is given.
 * @type {Record<string, Protocol & { signingName?: string }>}
 */
export const SERVICES = {
  acm: json("CertificateManager"),
  "acm-pca": json("ACMPrivateCA"),
  cloudhsm: json("BaldrApiService"),
  cloudtrail: json("com.amazonaws.cloudtrail.v20131101.CloudTrail_20131101"),
  cloudwatch: { ...json("GraniteServiceVersion20100801", "1.0"), signingName: "monitoring" },
  iam: query("2010-05-08"),
  kmip: json("Kmip"),
  kms: json("TrentService"),
  s3: S3,
  secretsmanager: json("secretsmanager"),
  ssm: json("AmazonSSM"),
  strongroom: json("Strongroom"),
  sts: query("2011-06-15"),
};

/**
 * Returns the code and message of an error response in any protocol. A proxy's response may have neither.
 * @param {string} body
 * @returns {{ code?: string, message?: string }}
 */
export function decodeError(body) {
  if (!body.startsWith("{")) {
    const root = parseXml(body);
    const error = root.Error ?? root;
    return { code: error.Code, message: error.Message };
  }
  try {
    const error = JSON.parse(body);
    return { code: error.__type?.split("#").at(-1), message: error.message ?? error.Message };
  } catch {
    return {};
  }
}

/**
 * @param {string} target
 * @returns {Protocol}
 */
function json(target, version = "1.1") {
  const contentType = `application/x-amz-json-${version}`;
  return {
    encode: (action, input) =>
      post({ "content-type": contentType, "x-amz-target": `${target}.${action}` }, JSON.stringify(input)),
    decode: (_, body) => JSON.parse(body || "{}"),
  };
}

/**
 * The console sends only scalar parameters in this protocol.
 * @param {string} version
 * @returns {Protocol}
 */
function query(version) {
  return {
    encode(action, input) {
      // Action comes last, so that the input cannot replace it with one that the worker does not sign.
      const parameters = Object.entries({ ...input, Action: action, Version: version });
      const pairs = parameters
        .filter(([, value]) => value !== undefined)
        .map((pair) => pair.map(String).map(uriEncode).join("="));
      return post({ "content-type": "application/x-www-form-urlencoded" }, pairs.join("&"));
    },
    decode: (action, body) => parseXml(body)[`${action}Result`] || {},
  };
}

/**
 * @param {Record<string, string>} headers
 * @param {string} body
 * @returns {import("./sigv4.js").HttpRequest}
 */
function post(headers, body) {
  return { method: "POST", path: "/", query: "", headers, body };
}
