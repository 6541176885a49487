// CloudTrail.

import { CloudTrail } from "@aws-sdk/client-cloudtrail";
import { KMS } from "@aws-sdk/client-kms";
import { check, future, recent, refused, until } from "../support/check.js";
import { REGION } from "../support/server.js";

export async function trails(server, account) {
  const trails = server.connect(CloudTrail, account);
  const trail = { Name: "audit", S3BucketName: "first" };
  const { Name } = trail;
  const { TrailARN } = await check(trails.createTrail(trail), { ...trail, LogFileValidationEnabled: false });
  await check(trails.updateTrail({ Name, S3KeyPrefix: "logs", EnableLogFileValidation: true }), {
    S3KeyPrefix: "logs",
  });
  await check(trails.getTrail({ Name }), { Trail: { ...trail, TrailARN, LogFileValidationEnabled: true } });
  await check(trails.describeTrails({ trailNameList: [Name] }), { trailList: [{ TrailARN, S3KeyPrefix: "logs" }] });
  await check(trails.listTrails({}), { Trails: [{ Name, TrailARN, HomeRegion: REGION }] });
  const EventSelectors = [
    { ReadWriteType: "WriteOnly", DataResources: [{ Type: "AWS::S3::Object", Values: ["arn:aws:s3"] }] },
  ];
  await check(trails.putEventSelectors({ TrailName: Name, EventSelectors }), { TrailARN, EventSelectors });
  await check(trails.getEventSelectors({ TrailName: Name }), { TrailARN, EventSelectors });
  const TagsList = ["a", "b"].map((Key) => ({ Key, Value: "1" }));
  await trails.addTags({ ResourceId: TrailARN, TagsList });
  await trails.removeTags({ ResourceId: TrailARN, TagsList: [TagsList[0]] });
  await check(trails.listTags({ ResourceIdList: [TrailARN] }), { ResourceTagList: [{ TagsList: [TagsList[1]] }] });
  await trails.startLogging({ Name });
  await check(trails.getTrailStatus({ Name }), { IsLogging: true, StartLoggingTime: recent });
  await trails.stopLogging({ Name });
  await check(trails.getTrailStatus({ Name }), { IsLogging: false, StopLoggingTime: recent });
  await trails.deleteTrail({ Name });
  await refused(trails.getTrail({ Name }), "TrailNotFoundException", 400);
}

export async function eventsAndDigestKeys(server, account) {
  const trails = server.connect(CloudTrail, account);
  const { $metadata } = await server.connect(KMS, account).listKeys({});
  const LookupAttributes = [{ AttributeKey: "EventName", AttributeValue: "ListKeys" }];
  const CloudTrailEvent = (text) => JSON.parse(text).requestID === $metadata.requestId;
  await check(trails.lookupEvents({ LookupAttributes, StartTime: new Date(Date.now() - 3_600_000) }), {
    Events: [{ EventSource: "kms.amazonaws.com", EventTime: recent, ReadOnly: "true", CloudTrailEvent }],
  });
  const key = { Value: (value) => value instanceof Uint8Array, Fingerprint: /^[0-9a-f]{32}$/, ValidityEndTime: future };
  await until(() => trails.listPublicKeys({}), { PublicKeyList: [key] });
}
