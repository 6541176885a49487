"""Writes mdBook's sources into a folder: stage.py FOLDER.

The book has docs/README.md and everything that it links to, directly or not, at its path in the repository. The
table of contents follows that index. A linked source file or folder becomes a page, so that links work offline.
"""

import os
import re
import shutil
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
FRONT, INDEX = ROOT / "README.md", ROOT / "docs/README.md"
# Code is matched too, so that no link is found inside it.
CODE_OR_LINK = re.compile(r"(`+).*?\1|(?<=\]\()(?![a-z]+:)(?P<path>[^)#\s]+)", re.DOTALL)
IMAGES = {".png", ".svg"}
GENERATED = re.compile(r"\..*|__pycache__|node_modules|target|strongroom-data|Cargo\.lock")


def resolve(page: Path, link: str) -> Path:
    path = (page.parent / link).resolve()
    if not path.exists() or not path.is_relative_to(ROOT):
        sys.exit(f"{page}: the repository has no {link}")
    return path / "README.md" if (path / "README.md").exists() else path


def links(page: Path, text: str) -> list[Path]:
    return [resolve(page, match["path"]) for match in CODE_OR_LINK.finditer(text) if match["path"]]


def location(path: Path) -> Path:
    """Returns the path in the book."""
    relative = path.relative_to(ROOT)
    return relative if path.suffix in {".md", *IMAGES} else Path(f"{relative}.md")


def relink(page: Path, text: str) -> str:
    def replace(match: re.Match[str]) -> str:
        if not match["path"]:
            return match[0]
        return os.path.relpath(location(resolve(page, match["path"])), location(page).parent)

    return CODE_OR_LINK.sub(replace, text)


def listing(path: Path, level: int = 1) -> str:
    """Returns Markdown that shows a file, or the files of a folder."""
    heading = f"{'#' * level} `{path.relative_to(ROOT)}`\n\n"
    if path.is_dir():
        children = [child for child in sorted(path.iterdir()) if not GENERATED.fullmatch(child.name)]
        return heading + "".join(listing(child, level + 1) for child in children)
    return f"{heading}`````{path.suffix[1:]}\n{path.read_text(encoding='utf-8').rstrip()}\n`````\n\n"


def copy_reachable(sources: Path) -> dict[Path, str]:
    """Returns the titles of the pages, in the order of the first link to each."""
    titles = {}
    pending = [INDEX, FRONT]
    while pending:
        path = pending.pop(0)
        copy = sources / location(path)
        if copy.exists():
            continue
        copy.parent.mkdir(parents=True, exist_ok=True)
        if path.suffix in IMAGES:
            shutil.copyfile(path, copy)
            continue
        text = path.read_text(encoding="utf-8") if path.suffix == ".md" else listing(path)
        title = re.search(r"^# (.+)", text, re.MULTILINE)
        if not title:
            sys.exit(f"{path} has no title")
        titles[path] = title[1]
        pending += links(path, text)
        copy.write_text(relink(path, text), encoding="utf-8")
    return titles


def summary(titles: dict[Path, str]) -> str:
    """Lists each page once: where the index first names it, or else below the overview of its folder."""
    remaining, lines = dict(titles), []
    index = INDEX.read_text(encoding="utf-8")
    indexed = links(INDEX, index)

    def add(page: Path, indent: str = "") -> None:
        if page in remaining:
            lines.append(f"{indent}- [{remaining.pop(page)}]({location(page)})")

    # mdBook copies the first page to index.html, where only a top-level page's links are right.
    add(FRONT)
    add(INDEX)
    for section in re.split(r"^(?=## )", index, flags=re.MULTILINE):
        if section.startswith("## "):
            lines.append(f"\n{section.splitlines()[0][1:]}\n")
        for page in links(INDEX, section):
            add(page)
            folder = page.parent if page.name == "README.md" else page.with_suffix("")
            for child in titles:
                if child.parent == folder and child not in indexed:
                    add(child, "  ")
    for page in INDEX.parent.rglob("*.md"):
        if page in remaining or page not in titles:
            sys.exit(f"{page}: add this page to {INDEX}")
    lines.append("- [Linked files]()")
    for page in sorted(remaining):
        add(page, "  ")
    return "# Summary\n\n" + "\n".join(lines) + "\n"


def main() -> None:
    book = Path(sys.argv[1])
    (book / "src").mkdir(parents=True)
    (book / "src/SUMMARY.md").write_text(summary(copy_reachable(book / "src")), encoding="utf-8")
    for name in ("book.toml", "manual.css"):
        shutil.copyfile(HERE / name, book / name)
    (book / "theme/fonts").mkdir(parents=True)
    (book / "theme/fonts/fonts.css").write_text("/* Replaces mdBook's fonts with the system's. */\n")
    shutil.copyfile(ROOT / "crates/daemon/console/static/icon.svg", book / "theme/favicon.svg")


if __name__ == "__main__":
    main()
