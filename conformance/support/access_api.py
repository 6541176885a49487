"""A client for Strongroom's own API, which has no model in botocore."""

import json
import time
import urllib.error
import urllib.request
from typing import Any

from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

_OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))
_THROTTLED_CALLS_MAX = 5


class AccessApi:
    """`caller` is an account ID of a development server, or credentials from IAM or STS."""

    def __init__(self, endpoint: str, caller: str | dict[str, str], region: str = "us-east-1") -> None:
        keys = {"AccessKeyId": caller, "SecretAccessKey": "test"} if isinstance(caller, str) else caller
        credentials = Credentials(keys["AccessKeyId"], keys["SecretAccessKey"], keys.get("SessionToken"))
        self.endpoint, self.signer = endpoint, SigV4Auth(credentials, "strongroom", region)

    def explain(self, **request: object) -> dict[str, Any]:
        return self._call("ExplainAccess", request)

    def explain_denial(self, event: dict[str, Any]) -> dict[str, Any]:
        """`event` is one of LookupEvents."""
        return self._call("ExplainDenial", {"EventId": event["EventId"], "EventTime": event["EventTime"].timestamp()})

    def get_key_report(self, **request: object) -> dict[str, Any]:
        return self._call("GetKeyReport", request)

    def list_access(self, **request: object) -> dict[str, Any]:
        return self._call("ListAccess", request)

    def list_hsm_keys(self, **request: object) -> dict[str, Any]:
        return self._call("ListHsmKeys", request)

    def list_issued_certificates(self, **request: object) -> dict[str, Any]:
        return self._call("ListIssuedCertificates", request)

    def list_key_dependents(self, key: str) -> dict[str, Any]:
        return self._call("ListKeyDependents", {"KeyId": key})

    def search_events(self, **request: object) -> dict[str, Any]:
        return self._call("SearchEvents", request)

    def search_keys(self, *filters: str, **request: object) -> dict[str, Any]:
        """Each filter is NAME=VALUE."""
        pairs = (text.split("=", 1) for text in filters)
        return self._call(
            "SearchKeys", {"Filters": [{"Name": name, "Value": value} for name, value in pairs]} | request
        )

    def describe_health(self) -> list[dict[str, str]]:
        return list(self._call("DescribeHealth", {})["Conditions"])

    def allow(self, principal: str, kind: str, name: str, level: str | None = None) -> dict[str, Any]:
        resource = {"Type": kind, "Name": name, "Level": level}
        return self._call("AllowAccess", {"Principal": principal, "Resources": [resource]})

    def remove_principal(self, principal: str) -> dict[str, Any]:
        return self._call("RemovePrincipal", {"Principal": principal})

    def revoke_sessions(self, kind: str, name: str) -> list[str]:
        return list(self._call("RevokeSessions", {"Type": kind, "Name": name})["Notes"])

    def revoke_access_key(self, user: str, key: str) -> bool:
        """Returns whether its sessions have ended."""
        return bool(self._call("RevokeAccessKey", {"User": user, "AccessKeyId": key})["SessionsEnded"])

    def describe_cluster_status(self) -> list[dict[str, Any]]:
        return list(self._call("DescribeClusterStatus", {})["Nodes"])

    def _call(self, operation: str, request: dict[str, object]) -> dict[str, Any]:
        """Like the product's clients, it waits and repeats a call that exceeds the account's searches per second."""
        for _ in range(_THROTTLED_CALLS_MAX):
            try:
                return self._send(operation, request)
            except ClientError as error:
                if error.response["Error"]["Code"] != "ThrottlingException":
                    raise
            time.sleep(1)
        return self._send(operation, request)

    def _send(self, operation: str, request: dict[str, object]) -> dict[str, Any]:
        headers = {"Content-Type": "application/x-amz-json-1.1", "X-Amz-Target": f"Strongroom.{operation}"}
        body = json.dumps(request).encode()
        signed = AWSRequest("POST", self.endpoint, headers, body)
        self.signer.add_auth(signed)
        try:
            with _OPENER.open(urllib.request.Request(self.endpoint, body, dict(signed.headers))) as response:
                return dict(json.load(response))
        except urllib.error.HTTPError as failure:
            error = json.load(failure)
            message = error.get("message", error.get("Message", ""))
            raise ClientError(
                {"Error": {"Code": error["__type"].split("#")[-1], "Message": message}}, operation
            ) from None
