"""Compiles and runs C# programs with Microsoft's .NET for Windows, under Wine."""

import contextlib
import json
import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from wine import Wine

Ask = Callable[..., Any]


class Program:
    def __init__(self, wine: Wine, name: str, source: str) -> None:
        root = Path(os.environ["WINDOWS_DOTNET"])
        [compiler] = root.glob("sdk/*/Roslyn/bincore/csc.dll")
        [pack] = root.glob("packs/Microsoft.NETCore.App.Ref/*")
        options = {"framework": {"name": "Microsoft.NETCore.App", "version": pack.name}}
        (wine.folder / f"{name}.runtimeconfig.json").write_text(json.dumps({"runtimeOptions": options}))
        (wine.folder / f"{name}.cs").write_text(source)
        (wine.folder / "references").write_text("\n".join(f'-r:"Z:{file}"' for file in pack.glob("ref/*/*.dll")))
        host = str(root / "dotnet.exe")
        wine.execute([host, f"Z:{compiler}", "-warnaserror", "@references", f"-out:{name}.dll", f"{name}.cs"])
        self.wine, self.command = wine, [host, f"{name}.dll"]

    @contextlib.contextmanager
    def start(self, **variables: str) -> Iterator[Ask]:
        """Yields a function that sends its arguments as a line of JSON, and returns the reply."""
        with self.wine.program(*self.command, **variables) as client:

            def ask(*words: str) -> object:
                print(json.dumps(words), file=client.input, flush=True)
                return json.loads(client.output.readline())

            yield ask
