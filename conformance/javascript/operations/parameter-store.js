// Parameter Store.

import { SSM } from "@aws-sdk/client-ssm";
import { check, recent, refused } from "../support/check.js";

const Name = "/shop/password";

async function withParameter(server, account) {
  const ssm = server.connect(SSM, account);
  await check(ssm.putParameter({ Name, Value: "first", Type: "SecureString" }), { Version: 1, Tier: "Standard" });
  return ssm;
}

export async function reads(server, account) {
  const ssm = await withParameter(server, account);
  const metadata = { Name, ARN: /:parameter\/shop\/password$/, Version: 1, LastModifiedDate: recent };
  const Parameter = { ...metadata, Value: "first" };
  await check(ssm.getParameter({ Name, WithDecryption: true }), { Parameter });
  await check(ssm.getParameters({ Names: [Name, "absent"], WithDecryption: true }), {
    Parameters: [Parameter],
    InvalidParameters: ["absent"],
  });
  await check(ssm.getParametersByPath({ Path: "/shop", WithDecryption: true }), { Parameters: [Parameter] });
  await check(ssm.describeParameters({}), { Parameters: [{ ...metadata, KeyId: "alias/aws/ssm" }] });
}

export async function labels(server, account) {
  const ssm = await withParameter(server, account);
  await check(ssm.labelParameterVersion({ Name, Labels: ["live", "old"] }), { ParameterVersion: 1, InvalidLabels: [] });
  await check(ssm.unlabelParameterVersion({ Name, ParameterVersion: 1, Labels: ["old"] }), { RemovedLabels: ["old"] });
  await check(ssm.getParameterHistory({ Name }), { Parameters: [{ Labels: ["live"], LastModifiedUser: /:root$/ }] });
  await refused(ssm.getParameter({ Name: `${Name}:old` }), "ParameterVersionNotFound", 400);
}

export async function tags(server, account) {
  const [ssm, resource] = [await withParameter(server, account), { ResourceType: "Parameter", ResourceId: Name }];
  await ssm.addTagsToResource({ ...resource, Tags: ["a", "b"].map((Key) => ({ Key, Value: "1" })) });
  await ssm.removeTagsFromResource({ ...resource, TagKeys: ["a"] });
  await check(ssm.listTagsForResource(resource), { TagList: [{ Key: "b", Value: "1" }] });
}

export async function deletion(server, account) {
  const ssm = await withParameter(server, account);
  await ssm.putParameter({ Name: "zones", Value: "a,b", Type: "StringList" });
  await ssm.deleteParameter({ Name });
  await check(ssm.deleteParameters({ Names: [Name, "zones"] }), {
    DeletedParameters: ["zones"],
    InvalidParameters: [Name],
  });
  await refused(ssm.getParameter({ Name }), "ParameterNotFound", 400);
}
