"""The image by itself, with its default user, command and health check."""

import signal
import subprocess
from pathlib import Path

from chart import Object
from deployment import eventually
from image import Container, Image


def test_the_default_command_passes_the_health_check_and_stops_in_order(image: Image, tmp_path: Path) -> None:
    # A runtime copies the image's folder into a new volume, with its owner.
    subprocess.run(["cp", "--archive", image.root / "data", tmp_path], check=True)
    spec: Object = {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    network = Path("/proc/self/ns/net")
    container = Container(image, tmp_path / "container", spec, {"spec": {}}, network, {"data": tmp_path / "data"})
    try:
        check = [*container.exec_command(), *image.config["Healthcheck"]["Test"][1:]]
        eventually(lambda: container.process.poll() is not None or subprocess.run(check, check=False).returncode == 0)
        assert container.process.poll() is None, container.log.read_text()
        container.signal(signal.SIGTERM)
        assert container.process.wait(60) == 0
    finally:
        container.kill()
