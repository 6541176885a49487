"""Runs the stock AWS CLI in processes that are forked from one that has already imported it.

Importing the CLI and parsing its models takes most of the time of a call. Each call still gets a
process of its own, with the arguments, environment, directory, umask and standard streams of the
`aws` command (`aws_launcher.py`). No call changes the server, so calls share no state.
"""

import atexit
import contextlib
import functools
import gc
import importlib
import io
import marshal
import multiprocessing
import multiprocessing.connection
import os
import runpy
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from multiprocessing.process import BaseProcess
from pathlib import Path
from types import ModuleType
from typing import Any

STOCK = Path(sys.executable).with_name("aws")
# Prefixes of the variables that are read while Python starts or the CLI is imported.
READ_AT_START = ("HOME", "AWS_DATA_PATH", "BOTO_", "LANG", "LC_", "LD_", "OPENSSL_", "PYTHON", "TZ")
# More than a socket accepts in one message.
REQUEST_BYTES_MAX = 1 << 20
# The commands whose models have another name.
SERVICES = {"s3api": "s3"}
# For each of these, a call would search the folders of all services.
MODEL_TYPES = ("service-2", "endpoint-rule-set-1", "paginators-1", "waiters-2")


def start(environment: Mapping[str, str]) -> Path:
    """Starts a server that ends with this process, and returns its `aws` command.

    Calls that differ from `environment` in a variable of READ_AT_START run the stock CLI instead.
    """
    folder = Path(tempfile.mkdtemp(prefix="aws-"))
    atexit.register(shutil.rmtree, folder)
    command = folder / "aws"
    command.write_text(f"#!{sys.executable} -BIS\n" + Path(__file__).with_name("aws_launcher.py").read_text())
    command.chmod(0o755)
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
        listener.bind(str(folder / "socket"))
        listener.listen()
        # -P keeps the modules beside this file from hiding others.
        server = subprocess.Popen(
            [sys.executable, "-P", __file__, str(listener.fileno())],
            env=environment,
            stdin=subprocess.PIPE,
            pass_fds=[listener.fileno()],
        )
    atexit.register(server.communicate)
    return command


class Models:
    """The CLI's JSON files, parsed before forking. Each process can take its copy of a file once."""

    def __init__(self) -> None:
        # The CLI brings its own botocore, which this import selects.
        importlib.import_module("awscli.clidriver")
        importlib.import_module("awscli.handlers")
        loaders = importlib.import_module("botocore.loaders")
        self.folder = Path(loaders.Loader.BUILTIN_DATA_PATH)
        self.services = set(os.listdir(self.folder))
        self.parsed: dict[str, Any] = {}
        self.parse = functools.partial(loaders.JSONFileLoader.load_file, loaders.JSONFileLoader())
        loaders.JSONFileLoader.load_file = lambda _, path: self.parsed.pop(path, None) or self.parse(path)
        list_services_once(loaders)
        self.preload("*.json*")

    def preload_services(self, arguments: list[str]) -> None:
        for service in self.services.intersection(SERVICES.get(word, word) for word in arguments):
            self.services.remove(service)
            self.preload(f"{service}/*/*.json*")

    def preload(self, pattern: str) -> None:
        for file in self.folder.glob(pattern):
            path = str(file).rpartition(".json")[0]
            self.parsed[path] = self.parse(path)
        # A collection in a forked process would copy every page that holds an object.
        gc.freeze()


def list_services_once(loaders: ModuleType) -> None:
    """Lists the services now, for every loader that searches the same folders."""
    search = loaders.Loader.list_available_services
    first = loaders.create_loader(os.environ["AWS_DATA_PATH"])
    folders = list(filter(os.path.isdir, first.search_paths))
    found = {type_name: search(first, type_name) for type_name in MODEL_TYPES}

    def list_services(loader: Any, type_name: str) -> list[str]:  # noqa: ANN401 (the CLI's own botocore)
        is_known = type_name in found and list(filter(os.path.isdir, loader.search_paths)) == folders
        return list(found[type_name] if is_known else search(loader, type_name))

    loaders.Loader.list_available_services = list_services


def read_at_start(environment: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in environment.items() if name.startswith(READ_AT_START)}


def reopen(descriptor: int, mode: str, stream: object) -> io.TextIOWrapper:
    """Returns a stream with the settings of `stream` for the file that `descriptor` refers to."""
    assert isinstance(stream, io.TextIOWrapper)
    file = io.FileIO(descriptor, mode, closefd=False)
    buffered = io.BufferedReader(file) if mode == "r" else io.BufferedWriter(file)
    line_buffering = stream.line_buffering or stream.write_through
    return io.TextIOWrapper(buffered, stream.encoding, stream.errors, "\n", line_buffering, stream.write_through)


def run_cli(arguments: list[str], environment: dict[str, str], directory: str, umask: int, streams: list[int]) -> None:
    for standard, descriptor in enumerate(streams):
        os.dup2(descriptor, standard)
    sys.stdin = reopen(0, "r", sys.__stdin__)
    sys.stdout = reopen(1, "w", sys.__stdout__)
    sys.stderr = reopen(2, "w", sys.__stderr__)
    os.chdir(directory)
    os.umask(umask)
    # Importing the CLI added its own data to this variable.
    environment["AWS_DATA_PATH"] = os.environ["AWS_DATA_PATH"]
    os.environ.clear()
    os.environ.update(environment)
    sys.argv = [str(STOCK), *arguments]
    runpy.run_path(str(STOCK), run_name="__main__")


class Server:
    """Forks a process for each launcher that connects, and sends the launcher its exit status."""

    def __init__(self, listener: socket.socket) -> None:
        self.listener = listener
        self.environment = read_at_start(os.environ)
        self.calls: dict[socket.socket, BaseProcess] = {}

    @functools.cached_property
    def models(self) -> Models:
        """Loaded on the first call, because many tests make none."""
        return Models()

    def serve(self) -> None:
        """Serves until the standard input closes."""
        while True:
            sentinels = [process.sentinel for process in self.calls.values()]
            ready = multiprocessing.connection.wait([0, self.listener, *self.calls, *sentinels])
            for launcher, process in list(self.calls.items()):
                # A launcher sends nothing after its request, so it is readable only if it was killed.
                if launcher in ready or 0 in ready:
                    process.kill()
                elif process.sentinel not in ready:
                    continue
                process.join()
                self.reply(launcher, self.calls.pop(launcher).exitcode)
            if 0 in ready:
                return
            if self.listener in ready:
                self.accept()

    def accept(self) -> None:
        launcher, _ = self.listener.accept()
        request, streams, _, _ = socket.recv_fds(launcher, REQUEST_BYTES_MAX, 3)
        if not request:
            launcher.close()
            return
        arguments, environment, directory, umask = marshal.loads(request)
        if read_at_start(environment) == self.environment:
            self.models.preload_services(arguments)
            call = (arguments, environment, directory, umask, streams)
            self.calls[launcher] = multiprocessing.get_context("fork").Process(target=run_cli, args=call)
            self.calls[launcher].start()
        else:
            self.reply(launcher, None)
        for descriptor in streams:
            os.close(descriptor)

    @staticmethod
    def reply(launcher: socket.socket, status: int | None) -> None:
        with launcher, contextlib.suppress(ConnectionError):
            launcher.send(marshal.dumps(status))


if __name__ == "__main__":
    Server(socket.socket(fileno=int(sys.argv[1]))).serve()
