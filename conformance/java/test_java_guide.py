"""docs/operations/java.md, run as it is printed."""

import pathlib
import re

from hsm import Hsm
from pages import ROOT, Shell, blocks

PAGE = "docs/operations/java.md"


def test_the_example_keytool_and_jarsigner(hsm: Hsm, jar: pathlib.Path, tmp_path: pathlib.Path) -> None:
    (tmp_path / "strongroom-data").symlink_to(hsm.data)
    (tmp_path / "target").mkdir()
    (tmp_path / "target/java").symlink_to(jar.parent)
    [example] = blocks(PAGE, "java")
    (tmp_path / "Example.java").write_text(example)
    printed = Shell(tmp_path).run(*blocks(PAGE), "keytool -list $hsm")
    assert printed.startswith("a secret\n")
    assert "jar verified." in printed
    assert re.search("^release, .*PrivateKeyEntry", printed, re.MULTILINE)
    assert "release" in hsm.tool("--list-objects", "--type", "privkey")


def test_the_replacements_of_older_commands_exist(hsm: Hsm) -> None:
    table = (ROOT / PAGE).read_text().partition("| Old command |")[2]
    commands = [command for row in table.splitlines()[2:] for command in re.findall("`(.*?)`", row.split("|")[2])]
    assert commands
    for command in commands:
        hsm.run(str(hsm.program), "cloudhsm", *command.split(), "--help")
