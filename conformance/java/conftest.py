"""The provider's jar, the test programs, and a development HSM."""

import os
import pathlib
import subprocess
from collections.abc import Iterator

import pytest
from hsm import Hsm
from pages import ROOT

# Short programs spend more time in the optimizing compiler than it saves.
QUICK_START = "-XX:TieredStopAtLevel=1"


@pytest.fixture(scope="session")
def jar(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    jar = tmp_path_factory.mktemp("jar") / "strongroom-jce.jar"
    subprocess.run([ROOT / "java/build", jar], check=True)
    return jar


@pytest.fixture(scope="session")
def java(jar: pathlib.Path) -> list[str]:
    """The command that runs a class of `programs`, with the JVM's checks of JNI calls."""
    classes = jar.with_name("classes")
    sources = sorted((ROOT / "conformance/java/programs").glob("*.java"))
    sources.append(ROOT / "bench/java/Times.java")
    javac = ["javac", f"-J{QUICK_START}", "-Xlint:all", "-Werror"]
    subprocess.run([*javac, "-cp", jar, "-d", classes, *sources], check=True)
    return ["java", "-Xcheck:jni", QUICK_START, "-cp", f"{jar}{os.pathsep}{classes}"]


@pytest.fixture(scope="session")
def hsm(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Hsm]:
    hsm = Hsm(tmp_path_factory.mktemp("hsm"))
    hsm.start()
    yield hsm
    hsm.stop()
