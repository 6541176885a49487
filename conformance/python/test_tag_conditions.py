"""Neither an empty value nor a second spelling of a tag gets around a Deny."""

import json

import pytest
from botocore.client import BaseClient
from botocore.exceptions import ClientError


@pytest.mark.parametrize(
    ("condition", "tags", "is_denied"),
    [
        ({"Null": {"aws:ResourceTag/protected": "false"}}, {"protected": ""}, True),
        ({"StringEquals": {"aws:ResourceTag/env": "test"}}, {"env": "prod", "Env": "prod"}, False),
        ({"StringEquals": {"aws:ResourceTag/env": "prod"}}, {"env": "test", "Env": "prod"}, True),
    ],
)
def test_a_deny_by_tag(
    kms: BaseClient,
    condition: dict[str, object],
    tags: dict[str, str],
    is_denied: bool,
) -> None:
    key = kms.create_key(Tags=[{"TagKey": k, "TagValue": v} for k, v in tags.items()])["KeyMetadata"]["KeyId"]
    policy = json.loads(kms.get_key_policy(KeyId=key)["Policy"])
    deny = {"Effect": "Deny", "Principal": "*", "Action": "kms:ScheduleKeyDeletion", "Resource": "*"}
    policy["Statement"].append({**deny, "Condition": condition})
    kms.put_key_policy(KeyId=key, Policy=json.dumps(policy))
    if is_denied:
        with pytest.raises(ClientError, match="explicit deny"):
            kms.schedule_key_deletion(KeyId=key)
    else:
        assert kms.schedule_key_deletion(KeyId=key)["KeyState"] == "PendingDeletion"
