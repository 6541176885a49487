// The Resource Groups Tagging API.

import { KMS } from "@aws-sdk/client-kms";
import { ResourceGroupsTaggingAPI } from "@aws-sdk/client-resource-groups-tagging-api";
import { check } from "../support/check.js";

const noFailures = { FailedResourcesMap: (failures) => Object.keys(failures).length === 0 };

async function taggedKey(server, account) {
  const Tags = [{ TagKey: "team", TagValue: "shop" }];
  return (await server.connect(KMS, account).createKey({ Tags })).KeyMetadata.Arn;
}

export async function searches(server, account) {
  const [tagging, ResourceARN] = [server.connect(ResourceGroupsTaggingAPI, account), await taggedKey(server, account)];
  await check(tagging.getResources({ TagFilters: [{ Key: "team", Values: ["shop"] }] }), {
    ResourceTagMappingList: [{ ResourceARN, Tags: [{ Key: "team", Value: "shop" }] }],
  });
  await check(tagging.getTagKeys({}), { TagKeys: ["team"] });
  await check(tagging.getTagValues({ Key: "team" }), { TagValues: ["shop"] });
}

export async function changes(server, account) {
  const tagging = server.connect(ResourceGroupsTaggingAPI, account);
  const ResourceARNList = [await taggedKey(server, account)];
  await check(tagging.tagResources({ ResourceARNList, Tags: { site: "a" } }), noFailures);
  await check(tagging.untagResources({ ResourceARNList, TagKeys: ["team"] }), noFailures);
  await check(tagging.getResources({}), { ResourceTagMappingList: [{ Tags: [{ Key: "site", Value: "a" }] }] });
}
