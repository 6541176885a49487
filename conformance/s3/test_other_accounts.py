"""A bucket's owner stays in control when its policy gives other accounts every permission."""

import pytest
from buckets import Client, anonymous, client, event, fresh_account, policy, refused


@pytest.fixture
def document(s3: Client, bucket: str) -> str:
    document = policy({"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": f"arn:aws:s3:::{bucket}"})
    s3.delete_public_access_block(Bucket=bucket)
    s3.put_bucket_policy(Bucket=bucket, Policy=document)
    return document


def test_only_the_owner_accesses_the_policy(s3: Client, bucket: str, document: str) -> None:
    other = client(fresh_account())
    refused(other.put_bucket_policy, 405, "MethodNotAllowed", Bucket=bucket, Policy=document)
    for call in (other.get_bucket_policy, other.delete_bucket_policy, anonymous().get_bucket_policy):
        refused(call, 405, "MethodNotAllowed", Bucket=bucket)
    s3.delete_bucket_policy(Bucket=bucket)
    refused(other.get_bucket_policy, 403, "AccessDenied", Bucket=bucket)


@pytest.mark.long
@pytest.mark.usefixtures("document")
def test_the_owner_gets_the_events_of_other_accounts(account: str, bucket: str) -> None:
    other = fresh_account()
    client(other).delete_public_access_block(Bucket=bucket)
    of_owner, of_caller = (
        event(recipient, "DeleteBucketPublicAccessBlock", lambda one: one["userIdentity"]["accountId"] == other)
        for recipient in (account, other)
    )
    assert of_owner["sharedEventID"] == of_caller["sharedEventID"]
    assert of_owner["userIdentity"] == {"type": "AWSAccount", "principalId": other, "accountId": other}
    assert of_owner["resources"][0]["ARN"] == f"arn:aws:s3:::{bucket}"
    assert "serviceEventDetails" not in of_owner
