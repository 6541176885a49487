"""The CORS rules of buckets, with boto3 and in Chromium."""

from collections.abc import Callable
from typing import Any

import buckets
import pytest
import urllib3
from browser import Page
from buckets import Client, refused

RULES: list[dict[str, Any]] = [
    {
        "ID": "uploads",
        "AllowedOrigins": ["https://*.example.com"],
        "AllowedMethods": ["PUT", "GET"],
        "AllowedHeaders": ["Content-Type", "x-amz-*"],
        "ExposeHeaders": ["ETag"],
        "MaxAgeSeconds": 60,
    },
    {"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]},
]
APP = "https://app.example.com"


def preflight(bucket: str, origin: str, method: str, names: str = "") -> tuple[int, str | None]:
    headers = {"Origin": origin, "Access-Control-Request-Method": method, "Access-Control-Request-Headers": names}
    response = urllib3.request("OPTIONS", f"{buckets.ENDPOINT}/{bucket}/key", headers=headers)
    return response.status, response.headers.get("Access-Control-Allow-Origin")


def test_the_first_matching_rule_answers_a_preflight(s3: Client, bucket: str) -> None:
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": RULES})
    assert s3.get_bucket_cors(Bucket=bucket)["CORSRules"] == RULES
    assert preflight(bucket, APP, "PUT", "content-type, X-Amz-Date") == (200, APP)
    assert preflight(bucket, APP, "GET") == (200, APP)
    assert preflight(bucket, "https://other.test", "GET") == (200, "*")
    assert preflight(bucket, APP, "PUT", "content-type, authorization") == (403, None)
    assert preflight(bucket, APP, "DELETE") == (403, None)
    for origin in ("https://example.com", f"{APP}.other.test", "http://app.example.com"):
        assert preflight(bucket, origin, "PUT") == (403, None)
    assert urllib3.request("OPTIONS", f"{buckets.ENDPOINT}/{bucket}").status == 400
    s3.delete_bucket_cors(Bucket=bucket)
    assert preflight(bucket, APP, "GET") == (403, None)
    refused(s3.get_bucket_cors, 404, "NoSuchCORSConfiguration", Bucket=bucket)


@pytest.mark.long
@pytest.mark.parametrize(
    ("rules", "code"),
    [
        ([], "MalformedXML"),
        ([{"AllowedMethods": ["GET"]}], "MalformedXML"),
        ([RULES[1] | {"AllowedMethods": ["PATCH"]}], "InvalidRequest"),
        ([RULES[1] | {"AllowedOrigins": ["https://*.*.com"]}], "InvalidRequest"),
        ([RULES[1] | {"ExposeHeaders": ["a\nSet-Cookie: b"]}], "InvalidRequest"),
        ([RULES[1]] * 101, "InvalidRequest"),
    ],
)
def test_invalid_rules_change_nothing(s3: Client, bucket: str, rules: list[object], code: str) -> None:
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": RULES * 50})
    refused(s3.put_bucket_cors, 400, code, Bucket=bucket, CORSConfiguration={"CORSRules": rules})
    assert s3.get_bucket_cors(Bucket=bucket)["CORSRules"] == RULES * 50


def test_chromium_uploads_and_downloads_where_the_rules_allow_it(account: str, new_bucket: Callable[[], str]) -> None:
    s3 = buckets.client(account, signature_version="s3v4")
    bucket, closed = new_bucket(), new_bucket()

    def presigned(method: str, bucket: str, key: str, **options: str) -> dict[str, str]:
        url = s3.generate_presigned_url(f"{method.lower()}_object", {"Bucket": bucket, "Key": key})
        return {"url": url, "method": method, **options}

    def form(content: str) -> dict[str, Any]:
        post = s3.generate_presigned_post(bucket, "forms/${filename}", Conditions=[["content-length-range", 1, 20]])
        return {"url": post["url"], "method": "POST", "form": post["fields"] | {"file": content}}

    with Page("localhost") as page:
        rule = {"AllowedOrigins": [page.origin], "AllowedMethods": ["GET", "PUT", "POST"], "ExposeHeaders": ["ETag"]}
        s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [rule]})
        put, delete, get, unsigned, elsewhere, posted, too_large = page.fetch(
            presigned("PUT", bucket, "a ä", body="by URL"),
            presigned("DELETE", bucket, "a ä"),
            presigned("GET", bucket, "a ä"),
            {"url": f"{buckets.ENDPOINT}/{bucket}/a ä"},
            presigned("PUT", closed, "a", body="blocked"),
            form("by form"),
            form("x" * 21),
        )
    assert put["headers"]["etag"] == s3.head_object(Bucket=bucket, Key="a ä")["ETag"]
    assert (delete, get["body"], unsigned["status"]) == (None, "by URL", 403)
    assert (elsewhere, s3.list_objects_v2(Bucket=closed)["KeyCount"]) == (None, 0)
    assert posted["status"] == 204
    assert "EntityTooLarge" in too_large["body"]
    assert buckets.read(s3, bucket, "forms/upload.txt") == b"by form"
