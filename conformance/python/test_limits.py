"""As much as AWS takes is taken, and one more is refused with AWS's text."""

from typing import Any

import clients
import pytest
from botocore.client import BaseClient
from test_cloudwatch import HOUR, Wire, asked, dimensions

QUERIES_MAX = 500


def queries(count: int) -> dict[str, Any]:
    """A request for the data of so many metrics."""
    metric = {
        "Namespace": "AWS/KMS",
        "MetricName": "SuccessfulRequest",
        "Dimensions": dimensions(KeyArn=f"arn:aws:kms:us-east-1:000000000000:key/{0:036}", Operation="Encrypt"),
    }
    stat = {"Metric": metric, "Period": HOUR, "Stat": "Sum", "Unit": "Count"}
    whole = asked()
    return {
        "MetricDataQueries": [
            {"Id": f"q{number}", "Label": f"key {number}", "MetricStat": stat, "ReturnData": True}
            for number in range(count)
        ],
        "StartTime": whole["StartTime"],
        "EndTime": whole["EndTime"],
    }


@pytest.mark.long
@pytest.mark.parametrize("protocol", ["json", "query", "smithy-rpc-v2-cbor"])
def test_data_of_so_many_metrics_are_asked_for_at_once(account: str, protocol: str) -> None:
    wire = Wire(clients.of_session(clients.session(account), "cloudwatch"), protocol)
    raw, told = wire.call("GetMetricData", queries(QUERIES_MAX))
    assert raw["status_code"] == 200, raw
    assert len(told["MetricDataResults"]) == QUERIES_MAX
    raw, told = wire.call("GetMetricData", queries(QUERIES_MAX + 1))
    text = "The collection MetricDataQueries must not have a size greater than 500."
    assert (raw["status_code"], told["Error"]["Message"]) == (400, text)


@pytest.mark.long
def test_a_key_has_so_many_aliases(kms: BaseClient, key: str) -> None:
    for number in range(50):
        kms.create_alias(AliasName=f"alias/limit-{number}", TargetKeyId=key)
    text = "Aliases per key quota for this account in this region is 50, current usage is 50."
    clients.refused(kms.create_alias, "LimitExceededException", text, AliasName="alias/limit", TargetKeyId=key)


def test_keys_and_values_of_an_encryption_context_are_so_long(kms: BaseClient, key: str) -> None:
    context = {f"{number:02}": "v" * 98 for number in range(80)}
    sealed = kms.encrypt(KeyId=key, Plaintext=b"a", EncryptionContext=context)["CiphertextBlob"]
    assert kms.decrypt(CiphertextBlob=sealed, EncryptionContext=context)["Plaintext"] == b"a"
    context["rest"] = "v" * 188
    kms.encrypt(KeyId=key, Plaintext=b"a", EncryptionContext=context)
    context["rest"] += "v"
    clients.refused(
        kms.encrypt,
        "ValidationException",
        "Invalid EncryptionContext",
        KeyId=key,
        Plaintext=b"a",
        EncryptionContext=context,
    )
