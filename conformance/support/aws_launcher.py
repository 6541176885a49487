"""The `aws` command of the suites: asks `aws_forkserver.py` to run the stock CLI in its place.

It runs the stock CLI itself whenever a forked process could behave differently. It starts for
every call, so it imports as little as possible.
"""

import marshal
import os
import socket
import sys

STANDARD_STREAMS = [0, 1, 2]


def forked_status() -> int | None:
    """Returns the exit status of the forked CLI, or None if it was not started."""
    # A terminal and further descriptors, as of `<(command)`, cannot be passed on. Listing opens one more.
    if len(os.listdir("/proc/self/fd")) != len(STANDARD_STREAMS) + 1 or any(map(os.isatty, STANDARD_STREAMS)):
        return None
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as server:
        server.connect(os.path.join(os.path.dirname(__file__), "socket"))
        request = marshal.dumps((sys.argv[1:], dict(os.environ), os.getcwd(), current_umask()))
        socket.send_fds(server, [request], STANDARD_STREAMS)
        status: int | None = marshal.loads(server.recv(64))
    return status


def current_umask() -> int:
    mask = os.umask(0)
    os.umask(mask)
    return mask


if __name__ == "__main__":
    status = forked_status()
    if status is None:
        stock = os.path.join(os.path.dirname(sys.executable), "aws")
        os.execv(stock, [stock, *sys.argv[1:]])
    # A shell reports the signal that ended a process in the same way.
    os._exit(status if status >= 0 else 128 - status)
