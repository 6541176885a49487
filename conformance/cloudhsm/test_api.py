"""Tags, filters, paging, sharing and retention, as AWS's API reference describes them."""

import ipaddress
import json
from collections.abc import Iterator

import boto3
import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError
from botocore.httpsession import URLLib3Session
from cluster import SUBNETS, ZONES, Answer, Cluster, Owner, until

OTHER = "111122223333"


@pytest.fixture
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    owner = Owner(tmp_path_factory.mktemp("api"))
    owner.start()
    cluster = Cluster(owner, NetworkType="DUALSTACK")
    cluster.begin(ZONES[:1])
    yield cluster
    owner.stop()


def back_up(cluster: Cluster) -> str:
    return str(cluster.command("backup", "--data", "data")["data"]["backup_id"])


def backups(cluster: Cluster, **filters: list[str]) -> list[Answer]:
    return list(cluster.owner.client.describe_backups(Filters=filters, SortAscending=True)["Backups"])


def advance(owner: Owner, days: int) -> None:
    request = AWSRequest("POST", f"{owner.endpoint}/_strongroom/clock", data=json.dumps({"advance": f"{days}d"}))
    SigV4Auth(Credentials("test", "test"), "kms", "us-east-1").add_auth(request)
    assert URLLib3Session().send(request.prepare()).status_code == 200


def test_raised_retention_outlives_the_cluster(cluster: Cluster) -> None:
    owner, client = cluster.owner, cluster.owner.client
    client.modify_cluster(ClusterId=cluster.id, BackupRetentionPolicy={"Type": "DAYS", "Value": "7"})
    cluster.tool("--keygen", "--key-type", "AES:32", "--label", "kept")
    old = back_up(cluster)
    client.modify_cluster(ClusterId=cluster.id, BackupRetentionPolicy={"Type": "DAYS", "Value": "365"})
    advance(owner, 30)
    back_up(cluster)
    client.delete_hsm(ClusterId=cluster.id, EniId=cluster.shown()["Hsms"][0]["EniId"])
    cluster.wait("ACTIVE", 0)
    cluster.delete()
    advance(owner, 336)
    (expired,) = until(lambda: backups(cluster, states=["PENDING_DELETION"]), bool)
    assert (expired["DeleteTimestamp"] - expired["CreateTimestamp"]).days == 366 + 7
    client.restore_backup(BackupId=old)
    restored = Cluster(owner, SourceBackupId=old)
    restored.add_hsm(ZONES[0])
    restored.wait("ACTIVE", 1)
    assert "kept" in restored.tool("--list-objects")


def test_a_shared_backup_does_not_pass_to_a_namesake(cluster: Cluster) -> None:
    endpoint, client = cluster.owner.endpoint, cluster.owner.client
    iam = boto3.Session(OTHER, "test").client("iam", endpoint_url=endpoint)
    arn = backups(cluster, backupIds=[back_up(cluster)])[0]["BackupArn"]
    allow = {"Effect": "Allow", "Action": "cloudhsm:*", "Resource": "*"}
    bob = {"Principal": {"AWS": f"arn:aws:iam::{OTHER}:user/bob"}}
    own, shared = (json.dumps({"Version": "2012-10-17", "Statement": [one]}) for one in (allow, allow | bob))
    restore = {"HsmType": "hsm2m.medium", "SubnetIds": SUBNETS, "SourceBackupId": arn}
    ids = []
    for is_first in (True, False):
        ids.append(iam.create_user(UserName="bob")["User"]["UserId"])
        iam.put_user_policy(UserName="bob", PolicyName="p", PolicyDocument=own)
        key = iam.create_access_key(UserName="bob")["AccessKey"]
        as_bob = boto3.Session(key["AccessKeyId"], key["SecretAccessKey"]).client("cloudhsmv2", endpoint_url=endpoint)
        if is_first:
            client.put_resource_policy(ResourceArn=arn, Policy=shared)
            assert client.get_resource_policy(ResourceArn=arn)["Policy"] == shared
            as_bob.create_cluster(**restore)
        else:
            with pytest.raises(ClientError, match="AccessDenied"):
                as_bob.create_cluster(**restore)
        assert bool(as_bob.describe_backups(Shared=True)["Backups"]) == is_first
        iam.delete_access_key(UserName="bob", AccessKeyId=key["AccessKeyId"])
        iam.delete_user_policy(UserName="bob", PolicyName="p")
        iam.delete_user(UserName="bob")
    with pytest.raises(ClientError, match=r"does not exist: .*user/bob"):
        client.put_resource_policy(ResourceArn=arn, Policy=shared)
    assert ids[0] in client.delete_resource_policy(ResourceArn=arn)["Policy"]


@pytest.mark.long
def test_paging_survives_the_deletion_of_listed_items(cluster: Cluster) -> None:
    client = cluster.owner.client
    made = [back_up(cluster) for _ in range(3)]
    for is_ascending in (True, False):
        request = {"Filters": {"states": ["READY"]}, "SortAscending": is_ascending, "MaxResults": 1}
        seen = []
        for page in client.get_paginator("describe_backups").paginate(**request):
            seen.append(client.delete_backup(BackupId=page["Backups"][0]["BackupId"])["Backup"]["BackupId"])
        assert seen == (made if is_ascending else made[::-1])
        for backup in made:
            client.restore_backup(BackupId=backup)

    keys = ["b", "a\u2028:", "é" * 128, "ü"]
    client.tag_resource(ResourceId=cluster.id, TagList=[{"Key": key, "Value": ""} for key in keys])
    for page in client.get_paginator("list_tags").paginate(ResourceId=cluster.id, MaxResults=1):
        (tag,) = page["TagList"]
        client.untag_resource(ResourceId=cluster.id, TagKeyList=[tag["Key"]])
        keys.remove(tag["Key"])
    assert not keys

    empty = {Cluster(cluster.owner).id for _ in range(3)}
    for page in client.get_paginator("describe_clusters").paginate(Filters={"states": ["UNINITIALIZED"]}, MaxResults=1):
        empty.remove(client.delete_cluster(ClusterId=page["Clusters"][0]["ClusterId"])["Cluster"]["ClusterId"])
    assert not empty
    with pytest.raises(ClientError, match="NextToken"):
        client.describe_clusters(NextToken=client.describe_backups(MaxResults=1)["NextToken"])


@pytest.mark.long
def test_inputs_are_honoured_or_refused(cluster: Cluster) -> None:
    client = cluster.owner.client
    kept, expiring = back_up(cluster), back_up(cluster)
    client.modify_backup_attributes(BackupId=kept, NeverExpires=True)
    for flag, expected in (("True", kept), ("False", expiring)):
        assert [one["BackupId"] for one in backups(cluster, neverExpires=[flag])] == [expected]
    assert not backups(cluster, sourceBackupIds=[""])

    own, given = [{"Key": "own", "Value": "1"}], [{"Key": "given", "Value": "2"}]
    client.tag_resource(ResourceId=kept, TagList=own)
    for region, more, tags in (("eu-west-1", {}, own), ("eu-west-2", {"TagList": given}, given)):
        client.copy_backup_to_region(BackupId=kept, DestinationRegion=region, **more)
        there = boto3.client("cloudhsmv2", endpoint_url=cluster.owner.endpoint, region_name=region)
        (copy,) = there.describe_backups(Filters={"sourceBackupIds": [kept]})["Backups"]
        assert copy["TagList"] == tags

    assert ipaddress.IPv6Address(cluster.shown()["Hsms"][0]["EniIpV6"]).is_private
    client.modify_cluster(ClusterId=cluster.id, BackupRetentionPolicy={"Value": "8"})
    assert cluster.shown()["BackupRetentionPolicy"] == {"Type": "DAYS", "Value": "8"}
    with pytest.raises(ClientError, match="cannot be changed"):
        client.modify_cluster(ClusterId=cluster.id, HsmType="hsm1.medium")
    with pytest.raises(ClientError, match="not a valid IPv4 address"):
        client.create_hsm(ClusterId=cluster.id, AvailabilityZone=ZONES[0], IpAddress="10.0.0.999")
    with pytest.raises(ClientError, match="Policy is required"):
        client.put_resource_policy(ResourceArn=backups(cluster)[0]["BackupArn"])
