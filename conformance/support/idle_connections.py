"""A pytest plugin that keeps boto3 from reusing a connection that the server may be about to close.

The server closes a connection after 5 to 10 idle seconds, and a request that crosses the close gets no
response. SDKs retry such a request, but most clients of the tests never retry.
"""

import time
from typing import Any

from botocore import awsrequest

REUSE_SECONDS_MAX = 2


class _Expiring(awsrequest.AWSConnection):
    _last_request = 0.0

    def request(self, *args: Any, **kwargs: Any) -> None:  # noqa: ANN401
        self._last_request = time.monotonic()
        super().request(*args, **kwargs)

    @property
    def is_connected(self) -> bool:
        """Returns whether the pool may reuse this connection."""
        return time.monotonic() - self._last_request < REUSE_SECONDS_MAX and bool(super().is_connected)


class _HttpConnection(_Expiring, awsrequest.AWSHTTPConnection):
    pass


class _HttpsConnection(_Expiring, awsrequest.AWSHTTPSConnection):
    pass


def pytest_configure() -> None:
    awsrequest.AWSHTTPConnectionPool.ConnectionCls = _HttpConnection
    awsrequest.AWSHTTPSConnectionPool.ConnectionCls = _HttpsConnection
