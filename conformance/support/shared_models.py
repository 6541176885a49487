"""A pytest plugin that makes all botocore sessions share one loader, which parses each model once.

They also share the table of event name aliases, which takes most of the time of creating a session.
"""

import functools
import gc

import botocore.hooks
import botocore.session


def pytest_configure() -> None:
    # The models have many objects. At the default threshold, the collector takes a sixth of the time.
    gc.set_threshold(20_000)
    botocore.session.create_loader = functools.cache(botocore.session.create_loader)
    aliaser = botocore.hooks.EventAliaser
    aliaser._alias_event_name = staticmethod(aliaser(None)._alias_event_name)
