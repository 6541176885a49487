"""`cloudhsm_mgmt_util` and `key_mgmt_util` against the HSM of a development server."""

import re

from hsm import Hsm


class ClassicHsm(Hsm):
    """An HSM whose commands must end with `status`, and return what they print."""

    def piped(self, tool: str, *lines: str, status: int = 0) -> str:
        typed = "".join(f"{line}\n" for line in lines).encode()
        return self.run(str(self.program), "cloudhsm", tool, status=status, standard_input=typed)

    def manage(self, *lines: str, user: str = "CO admin 1234", status: int = 0) -> str:
        return self.piped("cloudhsm_mgmt_util", f"loginHSM {user}", *lines, status=status)

    def single(self, command: str, user: str = "user 1234", status: int = 0) -> str:
        name, password = user.split()
        login = ("Cfm3Util", "singlecmd", "loginHSM", "-u", "CU", "-s", name, "-p", password)
        return self.run(str(self.program), "cloudhsm", "key_mgmt_util", *login, *command.split(), status=status)

    def create(self, command: str) -> str:
        """Returns the handle of a new key, as a script does that takes every digit of its line."""
        [line] = (line for line in self.single(command).splitlines() if "Handle:" in line)
        return re.sub(r"\D", "", line)

    def pair(self, command: str) -> list[str]:
        """Returns the handles of a new public and private key."""
        return re.findall(r"key handle: (\d+)", self.single(command))

    def find(self, options: str = "", user: str = "user 1234") -> list[str]:
        printed = self.single(f"findKey {options}", user)
        handles = re.findall(r"\d+", "".join(re.findall(r"Handles of matching keys:\n\t(.*)", printed)))
        assert f"Total number of keys present: {len(handles)}\n" in printed
        return handles

    def attribute(self, key: str, number: int) -> str:
        self.single(f"getAttribute -o {key} -a {number} -out attribute")
        return (self.folder / "attribute").read_text().splitlines()[-1]
