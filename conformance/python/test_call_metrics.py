"""The metrics of the Strongroom namespace, from real calls."""

import time

import clients
import dev_server
import pytest
from alarms import Account, alarm, create_user, dimensions, refused, statistics


@pytest.fixture
def owner() -> Account:
    return Account(clients.ENDPOINT)


def total(owner: Account, name: str, **values: str) -> float:
    return float(statistics(owner.cloudwatch, "Strongroom", name, Dimensions=dimensions(**values)).get("Sum", 0))


@pytest.mark.long
def test_latency_has_percentiles_for_each_operation(owner: Account) -> None:
    kms = owner.client("kms")
    key = kms.create_key()["KeyMetadata"]["Arn"]
    metric = {"Dimensions": dimensions(Service="kms", Operation="Encrypt")}
    waited = 0.0
    for number in range(50):
        start = time.perf_counter()
        kms.encrypt(KeyId=key, Plaintext=b"a")
        waited += time.perf_counter() - start
        if number == 20:
            # A read moves the samples so far to another buffer.
            assert statistics(owner.cloudwatch, "Strongroom", "Latency", **metric)["SampleCount"] == 21
    found = statistics(owner.cloudwatch, "Strongroom", "Latency", **metric)
    assert (found["SampleCount"], found["Unit"]) == (50, "Milliseconds")
    assert 0.5 < found["Sum"] < waited * 1000
    names = ["p10", "p50", "p90"]
    extended = statistics(owner.cloudwatch, "Strongroom", "Latency", ExtendedStatistics=names, **metric)
    values = [found["Minimum"], *map(extended["ExtendedStatistics"].get, names), found["Maximum"]]
    assert values == sorted(values) and values[0] < values[-1]
    assert not total(Account(owner.endpoint), "Latency", Service="kms", Operation="Encrypt")


def test_denied_calls_are_counted_and_have_no_latency(owner: Account) -> None:
    kms, iam = owner.user("kms"), owner.user("iam")
    refused(kms.list_keys, "AccessDeniedException")
    refused(kms.list_keys, "AccessDeniedException")
    refused(iam.list_users, "AccessDenied")
    refused(owner.client("kms").describe_key, "NotFoundException", KeyId="alias/missing")
    assert total(owner, "DeniedCalls") == 3
    assert total(owner, "DeniedCalls", Service="kms", Operation="ListKeys") == 2
    assert total(owner, "DeniedCalls", Service="iam", Operation="ListUsers") == 1
    assert not total(owner, "Latency", Service="kms", Operation="ListKeys")


def test_calls_are_counted_over_all_keys(owner: Account) -> None:
    kms, denied = owner.client("kms"), owner.user("kms")
    for _ in range(2):
        kms.encrypt(KeyId=kms.create_key()["KeyMetadata"]["Arn"], Plaintext=b"a")
    refused(denied.list_keys, "AccessDeniedException")
    # Creating the user and its access key took two more.
    assert total(owner, "Calls") == 7
    assert total(owner, "Calls", Service="kms") == 5


def test_only_uses_of_a_key_that_is_pending_deletion_are_counted(owner: Account) -> None:
    kms = owner.client("kms")
    doomed, other = (kms.create_key()["KeyMetadata"]["Arn"] for _ in range(2))
    empty = kms.create_key(Origin="EXTERNAL")["KeyMetadata"]["Arn"]
    ciphertext = kms.encrypt(KeyId=doomed, Plaintext=b"a")["CiphertextBlob"]
    kms.schedule_key_deletion(KeyId=doomed)
    kms.describe_key(KeyId=doomed)
    code = "KMSInvalidStateException"
    refused(kms.enable_key, code, KeyId=doomed)
    refused(kms.encrypt, code, KeyId=empty, Plaintext=b"a")
    assert total(owner, "PendingDeletionKeyUse") == 0
    refused(kms.decrypt, code, CiphertextBlob=ciphertext)
    refused(kms.re_encrypt, code, CiphertextBlob=ciphertext, DestinationKeyId=other)
    assert total(owner, "PendingDeletionKeyUse") == total(owner, "PendingDeletionKeyUse", KeyArn=doomed) == 2


@pytest.mark.long
def test_invented_regions_cannot_hide_denied_calls(owner: Account) -> None:
    stranger = create_user(owner.client("iam"))

    def counted(region: str) -> bool:
        refused(dev_server.client(owner.endpoint, "kms", stranger, region).list_keys, "AccessDeniedException")
        return bool(statistics(owner.client("cloudwatch", region), "Strongroom", "DeniedCalls"))

    # Each node of a cluster has its own limit.
    for number in range(60):
        refused(
            dev_server.client(owner.endpoint, "kms", stranger, f"us-fake-{number}").list_keys, "AccessDeniedException"
        )
    assert not counted("us-unused-1")
    owner.client("cloudwatch", "us-watched-1").put_metric_alarm(**alarm("a"))
    owner.client("kms", "us-keys-1").create_key()
    assert [counted(region) for region in ("eu-west-1", "us-watched-1", "us-keys-1")] == [True] * 3
