"""The functions that the runner can invoke. Each is imported only in the process that runs it."""

import dataclasses
import importlib
import importlib.util
import pathlib
import sys
from collections.abc import Callable
from typing import Any

from .environment import Context, imitate_lambda

Handler = Callable[[Any, Any], object]


@dataclasses.dataclass(frozen=True)
class BuiltIn:
    module: str
    handler: str

    def load(self, _context: Context) -> Handler:
        handler: Handler = getattr(importlib.import_module(f".{self.module}", __package__), self.handler)
        return handler


@dataclasses.dataclass(frozen=True)
class Script:
    """A handler in a file that, as on Lambda, can import the modules next to it."""

    path: pathlib.Path
    handler: str

    def load(self, context: Context) -> Handler:
        imitate_lambda(context, self.path, self.handler)
        sys.path.insert(0, str(self.path.parent))
        specification = importlib.util.spec_from_file_location(self.path.stem, self.path)
        if specification is None or specification.loader is None:
            raise ImportError(f"{self.path} is not a Python module")
        module = importlib.util.module_from_spec(specification)
        sys.modules.setdefault(self.path.stem, module)
        specification.loader.exec_module(module)
        if not hasattr(module, self.handler):
            raise ImportError(f"{self.path} does not define {self.handler}")
        handler: Handler = getattr(module, self.handler)
        return handler


Function = BuiltIn | Script

BUILT_IN: dict[str, Function] = {
    "postgresql-single-user": BuiltIn("postgresql", "single_user"),
    "postgresql-alternating-users": BuiltIn("postgresql", "alternating_users"),
    "mariadb-single-user": BuiltIn("mariadb", "single_user"),
    "mariadb-alternating-users": BuiltIn("mariadb", "alternating_users"),
}
