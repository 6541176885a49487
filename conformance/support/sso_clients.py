"""What a person does to sign in, in the console and in a terminal."""

import os
import subprocess
import sys
from pathlib import Path

from cluster import Owner
from console_page import Console
from console_server import DEVELOPMENT_ACCOUNT
from playwright.sync_api import Browser, Page, expect
from sso_provider import LABEL

WORKER = """async (message) => (await import("/api/worker.js")).request(message)"""


def start(console: Console) -> Page:
    """Returns the tab that visits the provider."""
    with console.page.context.expect_page() as tab:
        console.link(f"Sign in with {LABEL}").click()
    return tab.value


def log_in(tab: Page, person: str) -> Page:
    tab.get_by_label("Name").fill(person)
    tab.get_by_role("button", name="Log in").click(no_wait_after=True)
    return tab


def choose(tab: Page, role: str) -> None:
    tab.get_by_label("Role").select_option(label=f"{role} ({DEVELOPMENT_ACCOUNT})")
    tab.get_by_role("button", name="Continue").click(no_wait_after=True)


def expect_role(console: Console, role: str) -> None:
    expect(console.page.get_by_role("button", name=f"Account: {role}")).to_be_visible()


def expect_failure(tab: Page, cause: str) -> None:
    expect(tab.get_by_role("alert")).to_contain_text(cause)
    assert not tab.evaluate(WORKER, {"type": "state"}).get("session")
    tab.close()


class Terminal:
    """A user's shell, with an empty home folder and no AWS variables."""

    def __init__(self, home: Path, server: Owner, browser: Browser) -> None:
        self.server, self.browser = server, browser
        path = [str(Path(server.program).parent), str(Path(sys.executable).parent), os.environ["PATH"]]
        self.variables = {"HOME": str(home), "PATH": os.pathsep.join(path), "AWS_EC2_METADATA_DISABLED": "true"}

    def run(self, command: str, status: int = 0, **variables: str) -> str:
        result = subprocess.run(
            command.split(), env=self.variables | variables, cwd=self.variables["HOME"], capture_output=True, text=True
        )
        assert result.returncode == status, result.stderr
        return result.stdout + result.stderr

    def login(self, person: str, *options: str, status: int = 0, endpoint: str = "") -> str:
        command = ["strongroom", "login", "--no-browser", "--endpoint-url", endpoint or self.server.endpoint, *options]
        with (
            subprocess.Popen(
                command,
                env=self.variables,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
            ) as process,
            self.browser.new_context() as context,
        ):
            try:
                assert process.stdout
                tab = context.new_page()
                self.visited = next(line for line in process.stdout if line.startswith("http"))
                tab.goto(self.visited)
                log_in(tab, person)
                output = process.stdout.read()
                assert process.wait() == status, output
                return str(output)
            finally:
                process.kill()
