"""Seeded random values for the readers of `secret export`."""

import json
import random
import re

from workstation import Workstation

PIECES = [*"anr1 \t\n\r'\"`\\$#={}%;!é😀\x1b\x1c\x85\xa0\u2028\ufeff\uffff", "${a}", "\\n", "\r\n", "\nB=", " #"]
# Every format must hold these.
ORDINARY = ["", "it's", 'say "hi"', "pa$$w#rd", " a b ", "C:\\new\\", "\\\\host\\share", '{"a": "it\'s\\n"}']
PEM = "-----BEGIN KEY-----\nAAAA==\n-----END KEY-----\n"


def export(me: Workstation, form: str) -> tuple[str, dict[str, str]]:
    """Returns a file with all the values that the format accepts, and those values."""
    chance = random.Random(1)
    values = {f"V{number}": "".join(chance.choices(PIECES, k=chance.randint(1, 6))) for number in range(1500)}
    me.run("secret put values", json.dumps(values).encode())
    for name in re.findall(r"^  (V\d+): ", me.refused(f"secret export values --format {form}"), re.MULTILINE):
        del values[name]
    assert len(values) > 800
    required = ORDINARY if form == "docker" else [*ORDINARY, PEM, PEM.replace("\n", "\r\n")]
    values |= {f"W{number}": value for number, value in enumerate(required)}
    me.run("secret put values", json.dumps(values).encode())
    return me.run(f"secret export values --format {form}").decode(), values
