"""Runs one invocation in its own process group, so that a function that hangs or crashes affects no other."""

import contextlib
import dataclasses
import json
import logging
import multiprocessing
import os
import signal
import socket
import traceback
from multiprocessing.connection import Connection, wait

from .environment import Context
from .errors import message_of
from .functions import Function

log = logging.getLogger(__name__)


@dataclasses.dataclass(frozen=True)
class Result:
    payload: str
    error: str | None = None


def invoke(function: Function, event: object, context: Context, caller: socket.socket) -> Result:
    """Returns when the function ends, its deadline passes or `caller` disconnects."""
    receiver, sender = multiprocessing.Pipe(duplex=False)

    def run() -> None:
        os.setpgid(0, 0)
        caller.close()
        # The kernel enforces the deadline even if the runner is killed.
        signal.alarm(context.get_remaining_time_in_millis() // 1000 + 2)
        sender.send(call(function, event, context))

    process = multiprocessing.get_context("fork").Process(target=run)
    process.start()
    assert process.pid
    sender.close()
    try:
        return await_result(receiver, context, caller)
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.kill()
        process.join()


def await_result(receiver: Connection, context: Context, caller: socket.socket) -> Result:
    ready = wait([receiver, caller], context.get_remaining_time_in_millis() / 1000)
    if not ready:
        return failure("Sandbox.Timedout", "the function exceeded timeout_seconds")
    if receiver not in ready:
        # The server will repeat the step, and the two attempts must not overlap.
        return failure("Runtime.Cancelled", "the caller disconnected")
    try:
        result: Result = receiver.recv()
    except EOFError:
        return failure("Runtime.ExitError", "the function's process exited without a result")
    return result


def call(function: Function, event: object, context: Context) -> Result:
    try:
        return Result(json.dumps(function.load(context)(event, context)))
    except BaseException as error:
        frames = traceback.extract_tb(error.__traceback__)
        log.error("raised at %s", " > ".join(f"{os.path.basename(at.filename)}:{at.lineno}" for at in frames))
        return failure(type(error).__name__, message_of(error))


def failure(kind: str, message: str) -> Result:
    return Result(json.dumps({"errorType": kind, "errorMessage": message}), f"{kind}: {message}")
