"""Writes the third-party notices and a CycloneDX SBOM of a release artifact.

Cargo knows only crates. components.toml adds the C code inside them, static libraries and data.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tomllib
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import quote

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
CARGO = os.environ.get("CARGO", "cargo")
# xtask builds most of these together, so each can enable optional dependencies of the others.
BUILT_TOGETHER = ["strongroom", "strongroom-bench", "strongroom-cng", "strongroom-pkcs11", "strongroom-token"]
CROSS_COMPILERS = {
    "aarch64-unknown-linux-gnu": "aarch64-linux-gnu-gcc",
    "x86_64-pc-windows-gnu": "x86_64-w64-mingw32-gcc",
}
LICENSE_FILE = re.compile(r"((un)?licen[cs]e|copying|copyright|notice|authors)(?!.*\.rs$)", re.IGNORECASE)
RUST_NOTICES = "rust-library-notices.html"

Json = dict[str, Any]


@dataclass
class Component:
    name: str
    version: str = ""
    type: str = "library"
    license: str = ""
    source: str = ""
    credit: str = ""
    purl: str = ""
    sha256: str = ""
    is_ours: bool = False
    folder: Path = ROOT
    license_files: list[Path] = field(default_factory=list)
    depends_on: set[str] = field(default_factory=set)

    @property
    def ref(self) -> str:
        return f"{self.name} {self.version}".strip()


def output(*command: str) -> str:
    return subprocess.check_output(command, cwd=ROOT, encoding="utf-8").strip()


def read_crates(target: str) -> dict[str, Component]:
    lock = tomllib.loads((ROOT / "Cargo.lock").read_text())
    checksums = {(entry["name"], entry["version"]): entry.get("checksum", "") for entry in lock["package"]}
    metadata = json.loads(output(CARGO, "metadata", "--locked", "--format-version=1", f"--filter-platform={target}"))
    crates = {}
    for package in metadata["packages"]:
        name, version = package["name"], package["version"]
        crate = Component(name, version, is_ours=package["source"] is None, sha256=checksums[name, version])
        # Old crates write "MIT/Apache-2.0", which is not an SPDX expression.
        crate.license = re.sub(r" */ *", " OR ", package["license"] or "")
        crate.folder = Path(package["manifest_path"]).parent
        if not crate.is_ours:
            crate.purl = f"pkg:cargo/{name}@{quote(version)}"
            crate.source = f"https://crates.io/crates/{name}/{version}"
        crates[crate.ref] = crate
    return crates


def linked_crates(target: str, parts: list[str]) -> list[Component]:
    """Asks `cargo tree`, because the graph of `cargo metadata` includes the features of tests."""
    crates = read_crates(target)
    options = ["--locked", f"--target={target}", "--edges=normal,no-proc-macro", "--prefix=depth", "--format= {p}"]
    tree = output(CARGO, "tree", *options, *(f"--package={name}" for name in BUILT_TOGETHER))
    ancestors: list[Component] = []
    for depth, name, version in re.findall(r"^(\d+) (\S+) v(\S+)", tree, re.MULTILINE):
        crate = crates[f"{name} {version}"]
        del ancestors[int(depth) :]
        if ancestors:
            ancestors[-1].depends_on.add(crate.ref)
        ancestors.append(crate)

    linked = {}
    pending = [crate for crate in crates.values() if crate.name in parts]
    while pending:
        crate = pending.pop()
        if crate.ref not in linked:
            linked[crate.ref] = crate
            pending.extend(crates[ref] for ref in crate.depends_on)
    return list(linked.values())


def add_license_files(crate: Component, declared: Json) -> None:
    files = sorted(path for path in crate.folder.rglob("*") if path.is_file())
    # The REUSE specification names each text after its licence, in a folder.
    crate.license_files = [path for path in files if LICENSE_FILE.match(path.name) or path.parent.name == "LICENSES"]
    authors = tomllib.loads((HERE / "missing-texts.toml").read_text(encoding="utf-8")).get(crate.name)
    if authors and not crate.license_files and "MIT" in crate.license.split(" OR "):
        crate.license_files, crate.credit = [HERE / "texts/MIT.txt"], f"Copyright (c) {authors}"
    if not crate.license or not crate.license_files:
        sys.exit(f"{crate.ref} has no licence expression or no licence file; use a release that has both")
    bundles_c = crate.name.endswith("-sys") and any(path.suffix == ".c" for path in files)
    if bundles_c and not any(entry["within"] == crate.name for entry in declared.values()):
        sys.exit(f"{crate.ref} contains C code; describe it in {HERE / 'components.toml'}")


def standard_library() -> Component:
    return Component(
        "std",
        output("rustc", "--version").split()[1],
        license="(MIT OR Apache-2.0) AND Unicode-3.0",
        source="https://github.com/rust-lang/rust",
        credit=f"Rust's standard library. {RUST_NOTICES} has its notices and those of its dependencies.",
    )


def add_debian_package(component: Component, path: Path) -> None:
    """Takes the version and the licence files from the package that installed `path`."""
    if not Path("/etc/debian_version").exists():
        gap = f"the version and licence text of {component.name} are missing; build on Debian to distribute this"
        print(f"warning: {gap}", file=sys.stderr)
        component.credit += f"\nIncomplete: {gap}."
        return
    owner = output("dpkg-query", "--search", str(path.resolve(strict=True))).partition(": ")[0]
    fields = "--showformat=${Package}|${Version}|${source:Package} (= ${source:Version})|${Built-Using}"
    package, component.version, source, built_using = output("dpkg-query", "--show", fields, owner).split("|")
    distribution = output("sh", "-c", '. /etc/os-release && echo "$ID"')
    component.purl = f"pkg:deb/{distribution}/{package}@{quote(component.version)}"
    component.credit += f"\nSource packages in {distribution}: {built_using or source}"
    notice = Path("/usr/share/doc", package, "copyright")
    cited = re.findall(r"/usr/share/common-licenses/[\w.-]*\w", notice.read_text(encoding="utf-8"))
    component.license_files = [notice, *sorted(filter(Path.exists, map(Path, set(cited))))]


def declared_component(name: str, entry: Json, parent: Component, target: str) -> Component:
    given = {key: entry[key] for key in ("version", "type", "license", "source", "credit") if key in entry}
    component = Component(name, **given)
    if "header" in entry:
        header = parent.folder / entry["header"]
        found = re.search(entry["pattern"], header.read_text(encoding="utf-8"))
        if not found:
            sys.exit(f"{header} has no version of {name}; correct {HERE / 'components.toml'}")
        component.version = ".".join(str(int(part)) if part.isdigit() else part for part in found.groups())
    elif "archive" in entry:
        compiler = "cc" if target == output("rustc", "--print=host-tuple") else CROSS_COMPILERS[target]
        add_debian_package(component, Path(output(compiler, f"-print-file-name={entry['archive']}")))
    elif "path" in entry:
        add_debian_package(component, Path(entry["path"]))
    elif "text" in entry:
        component.license_files = [HERE / entry["text"]]
    return component


def collect(artifact: Component, target: str, parts: list[str]) -> list[Component]:
    declared = tomllib.loads((HERE / "components.toml").read_text(encoding="utf-8"))
    components = linked_crates(target, parts)
    for crate in components:
        if not crate.is_ours:
            add_license_files(crate, declared)
    components.append(standard_library())
    artifact.depends_on = {component.ref for component in components if component.name in [*parts, "std"]}
    parents = dict.fromkeys([*parts, target], artifact) | {component.name: component for component in components}
    for name, entry in declared.items():
        if (parent := parents.get(entry["within"])) and entry.get("targets", "") in target:
            components.append(declared_component(name, entry, parent, target))
            parent.depends_on.add(components[-1].ref)
    return sorted(components, key=lambda component: component.ref.lower())


def notices(artifact: Component, target: str, components: list[Component]) -> str:
    lines = [
        f"Third-party notices of {artifact.ref} for {target}",
        "",
        "Strongroom is licensed under Apache-2.0, and contains the works below. Their numbered licence texts follow",
        "the list. Licences are named as at https://spdx.org/licenses/, which also has the text of each.",
    ]
    numbers: dict[str, int] = {}
    for component in components:
        if component.is_ours:
            continue
        texts = [path.read_text(encoding="utf-8").strip("\n") for path in component.license_files]
        cited = sorted({numbers.setdefault(text, len(numbers) + 1) for text in texts})
        facts = {"Licence": component.license, "Source": component.source, "Texts": ", ".join(map(str, cited))}
        lines += ["", component.ref]
        lines += [f"    {label}: {value}" for label, value in facts.items() if value]
        lines += [f"    {line}" for line in component.credit.strip().splitlines()]
    for text, number in numbers.items():
        lines += ["", f" Text {number} ".center(80, "="), "", text]
    return "\n".join(lines) + "\n"


def sbom_entry(component: Component) -> Json:
    entry = {
        "bom-ref": component.ref,
        "type": component.type,
        "name": component.name,
        "version": component.version,
        "purl": component.purl,
        "licenses": component.license and [{"expression": component.license}],
        "hashes": component.sha256 and [{"alg": "SHA-256", "content": component.sha256}],
        "externalReferences": component.source and [{"type": "website", "url": component.source}],
    }
    return {key: value for key, value in entry.items() if value}


def sbom(artifact: Component, target: str, components: list[Component]) -> str:
    """Has no timestamp or serial number, so that builds are reproducible."""
    document = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {
            "component": sbom_entry(artifact),
            "properties": [{"name": "cdx:rustc:sbom:target:triple", "value": target}],
        },
        "components": [sbom_entry(component) for component in components],
        "dependencies": [{"ref": each.ref, "dependsOn": sorted(each.depends_on)} for each in [artifact, *components]],
    }
    return json.dumps(document, indent=2) + "\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="where to write")
    parser.add_argument("target", help="the target triple")
    parser.add_argument("name", help="the artifact's name")
    known = [*BUILT_TOGETHER, "strongroom-commands", "ca-bundle", "manual"]
    parser.add_argument("parts", nargs="+", choices=known, help="its contents")
    arguments = parser.parse_args()

    workspace = tomllib.loads((ROOT / "Cargo.toml").read_text(encoding="utf-8"))["workspace"]["package"]
    artifact = Component(arguments.name, workspace["version"], "application", workspace["license"])
    components = collect(artifact, arguments.target, arguments.parts)
    rust_notices = Path(output("rustc", "--print=sysroot"), "share/doc/rust/COPYRIGHT-library.html")
    if not rust_notices.exists():
        sys.exit(f"{rust_notices} is missing; install Rust with rustup")

    # An image's user does not own these files.
    os.umask(0o022)
    folder = arguments.folder
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "THIRD-PARTY-NOTICES").write_text(notices(artifact, arguments.target, components), encoding="utf-8")
    (folder / "sbom.cdx.json").write_text(sbom(artifact, arguments.target, components))
    shutil.copyfile(rust_notices, folder / RUST_NOTICES)
    shutil.copyfile(ROOT / "LICENSE", folder / "LICENSE")


if __name__ == "__main__":
    main()
