"""`access --unused` advises only on what is older than its period, so a test starts one after its set-up."""

import datetime
import math
import time


def start_period() -> str:
    """Waits for the next whole second, and returns it."""
    start = math.floor(time.time()) + 1
    time.sleep(max(0, start - time.time()))
    return datetime.datetime.fromtimestamp(start, datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
