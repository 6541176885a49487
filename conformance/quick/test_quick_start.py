"""The commands of the README, as printed."""

import pathlib
import re

from pages import Shell, blocks, development

HERE = "unset AWS_ENDPOINT_URL AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY"


def test_the_first_screen(tmp_path: pathlib.Path) -> None:
    copy, install, start, encrypt, more, others = blocks("README.md")
    assert install.startswith("cargo install")
    assert copy.startswith("cargo run")
    read_back = "aws s3 cp s3://orders/note - | cmp - note; strongroom decrypt note.encrypted --output - | cmp - note"
    printed = Shell(tmp_path).run(HERE, development(start), encrypt, more, others, read_back)
    assert "\na secret\n" in printed
    assert "Secret Key Object; AES length 32" in printed


def test_getting_started_needs_no_aws_cli(tmp_path: pathlib.Path) -> None:
    start, *steps = (
        re.sub("key delete files|user remove dave", r"\g<0> --yes", text) for text in blocks("docs/start.md")
    )
    printed = Shell(tmp_path).run(HERE, "aws() { false; }", development(start), *steps)
    assert printed.count("\na secret\n") == 2
    assert "Verified OK" in printed
    assert printed.count("correct horse") == 3
    assert re.search("Rotate these values.*shop/api-key", printed, re.DOTALL)
