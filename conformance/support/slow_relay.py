"""A TCP relay on loopback that makes a server seem slow."""

import contextlib
import queue
import socket
import threading
import time

from relay import CHUNK_BYTES, Relay


class SlowRelay(Relay):
    """Delivers everything that the server sends `delay` seconds late."""

    def __init__(self, target: int, delay: float) -> None:
        self.delay = delay
        super().__init__(target)

    def _forward(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            if source.getpeername()[1] != self.target:
                super()._forward(source, sink)
                return
        chunks: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()

        def receive() -> None:
            with contextlib.suppress(OSError):
                while data := source.recv(CHUNK_BYTES):
                    chunks.put((time.monotonic() + self.delay, data))
            chunks.put((0, b""))

        threading.Thread(target=receive, daemon=True).start()
        with contextlib.suppress(OSError):
            for due, data in iter(chunks.get, (0, b"")):
                time.sleep(max(0, due - time.monotonic()))
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)
