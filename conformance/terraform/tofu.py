"""OpenTofu and the AWS provider, configured as `recipes/terraform.md` shows."""

import contextlib
import dataclasses
import json
import pathlib
import shutil
import signal
import subprocess
from collections.abc import Iterator
from typing import Any, Self

import schema_filter
from pages import block

RECIPE = "recipes/terraform.md"
# The provider waits for each change to propagate, so a command takes as long as its slowest chain of resources.
PARALLELISM = "-parallelism=64"
# These reduce the CPU time.
GO_SETTINGS = {"GOGC": "400", "GOMAXPROCS": "1"}

Json = dict[str, Any]


@contextlib.contextmanager
def provider(prefix: pathlib.Path, folder: pathlib.Path, credentials: dict[str, str]) -> Iterator[dict[str, str]]:
    """Runs the provider, and yields the environment in which OpenTofu attaches to it.

    OpenTofu would otherwise hash the provider's 1.3 GB and start it three times for each command. One process
    cannot serve two provider blocks, so configurations select another Region with the `region` argument.
    """
    [program] = prefix.glob("plugins/*/hashicorp/aws/*/*/terraform-provider-aws*")
    environment = {"PATH": str(prefix / "bin"), "HOME": str(folder), **GO_SETTINGS}
    quiet = dict.fromkeys(["TF_LOG_SDK", "TF_LOG_PROVIDER_AWS", "TF_LOG_AWS_BASE"], "off")
    with (
        (folder / "provider.log").open("w") as log,
        subprocess.Popen(
            [program, "-debug"], cwd=folder, env=environment | credentials | quiet, stdout=subprocess.PIPE, stderr=log
        ) as process,
    ):
        try:
            assert process.stdout
            setting = next(line for line in process.stdout if b"TF_REATTACH_PROVIDERS=" in line)
            providers = json.loads(setting.decode().split("'")[1])
            [address] = [each["Addr"] for each in providers.values()]
            # The path of a socket is limited to 107 bytes, so it cannot be in `folder`.
            socket = pathlib.Path(f"{address['String']}.relay")
            with schema_filter.running(socket, address["String"]):
                address["String"] = str(socket)
                yield environment | {"TF_REATTACH_PROVIDERS": json.dumps(providers)}
        finally:
            # This signal makes it remove its socket.
            process.send_signal(signal.SIGINT)


@dataclasses.dataclass
class Result:
    """The machine-readable output of one command."""

    status: int
    messages: list[Json]

    def of_type(self, name: str, member: str) -> list[Json]:
        return [message[member] for message in self.messages if message["type"] == name]

    def errors(self) -> list[tuple[str, str]]:
        """Each error's block, such as `resource "aws_kms_key" "main"`, and its text."""
        return [
            (found.get("snippet", {}).get("context") or "", f"{found['summary']} {found['detail']}")
            for found in self.of_type("diagnostic", "diagnostic")
            if found["severity"] == "error"
        ]

    def checked(self) -> Self:
        assert self.status == 0, "\n".join(f"{where}: {text}" for where, text in self.errors())
        return self


class Workspace:
    """A new folder with the recipe's provider block and copies of `files`."""

    def __init__(self, folder: pathlib.Path, environment: dict[str, str], files: list[pathlib.Path]) -> None:
        self.folder = folder
        self.environment = environment
        self.state = folder / "terraform.tfstate"
        folder.mkdir()
        (folder / "provider.tf").write_text(block(RECIPE, 'provider "aws"', "hcl"))
        for file in files:
            shutil.copy(file, folder)

    def run(self, command: str, revision: int, *options: str) -> Result:
        """Runs `plan`, `apply` or `destroy`."""
        approval = [] if command == "plan" else ["-auto-approve"]
        done = self.call(command, "-json", PARALLELISM, f"-var=revision={revision}", *approval, *options)
        result = Result(done.returncode, [json.loads(line) for line in done.stdout.splitlines()])
        # A crash leaves no error among the messages, and must not pass for success.
        assert done.returncode == 0 or result.errors(), done.stderr
        return result

    def outputs(self) -> Json:
        return {name: output["value"] for name, output in json.loads(self.state.read_text())["outputs"].items()}

    def add_imports(self, identifiers: dict[str, str]) -> None:
        imports = [{"to": address, "id": identifier} for address, identifier in identifiers.items()]
        (self.folder / "imports.tf.json").write_text(json.dumps({"import": imports}))

    def read(self, *words: str) -> Json:
        """Runs a command that prints one JSON document."""
        done = self.call(*words)
        assert done.returncode == 0, done.stderr
        return dict(json.loads(done.stdout))

    def call(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            ["tofu", *words],
            cwd=self.folder,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
