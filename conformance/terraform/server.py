"""The development server of the recipe, with the outside parties that some resources need."""

import collections
import contextlib
import pathlib
import re
from collections.abc import Iterator

import dev_server
import rotation_runner
from fake_proxy import FakeProxy, self_signed
from key_stores import HOST
from pages import ROOT, block, free_ports
from tofu import RECIPE

PORT = 4599
ROTATION_FUNCTION = "arn:aws:lambda:us-east-1:000000000000:function:rotate"
TOPIC = "arn:aws:sns:us-east-1:000000000000:alarms"
# Notifications are sent in the background, so nothing needs to listen there.
WEBHOOK = "http://127.0.0.1:9"


@contextlib.contextmanager
def running(folder: pathlib.Path) -> Iterator[dict[str, str]]:
    """Runs a server with its data and log in `folder`, and yields the variables that the recipe sets."""
    certificate, key = self_signed(folder, "proxy", HOST)
    proxy_port, crl_port = free_ports(2)
    with FakeProxy(certificate, key, proxy_port), rotation_runner.webhook() as function:
        options = {
            "--xks-endpoint": f"https://{HOST}=127.0.0.1:{proxy_port}",
            "--xks-ca": certificate,
            "--rotation": f"{ROTATION_FUNCTION}={function.url}",
            "--webhook": f"{TOPIC}={WEBHOOK}",
            "--oidc": ROOT / "conformance/support/oidc.toml",
            "--delivery": folder / "delivery",
            "--crl": f"127.0.0.1:{crl_port}",
        }
        with dev_server.running(folder, *(f"{name}={value}" for name, value in options.items()), port=PORT) as endpoint:
            rotate = rotation_runner.replacing_value(dev_server.client(endpoint, "secretsmanager", "test"))
            function.behaviours = collections.defaultdict(lambda: rotate)
            script = (folder / "data/aws.env").read_text() + block(RECIPE, "aws.env", "sh")
            yield dict(re.findall(r"^export (\w+)=(.*)$", script, re.MULTILINE))
