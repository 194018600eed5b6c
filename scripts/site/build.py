"""Builds the manual: build.py REPOSITORY OUTPUT_FOLDER. scripts/build-site.sh runs this, and describes the output.

Hugo renders the pages with the templates in the folder "hugo". This script gives it the pages and the navigation, then writes the search
index and checks the links.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import keywords
from html_page import HtmlPage, find_broken_references
from libraries import InstallError, bundle_libraries
from manual import PART_INDEXES, Manual, is_image, is_page, part_of


def main(root: Path, out: Path) -> int:
    manual = Manual(root)
    site = out / "html"
    try:
        write(site / "search-libraries.js", bundle_libraries(root / ".build/site-libraries").encode())
    except InstallError as error:
        print(error, file=sys.stderr)
        return os.EX_UNAVAILABLE
    write_markdown(manual, out / "markdown")
    if not render_site(manual, site):
        return os.EX_SOFTWARE
    pages = {file.relative_to(site).as_posix(): HtmlPage(file) for file in sorted(site.rglob("*.html"))}
    errors = write_search_index(manual, pages, site / "search-index.js")

    sources = {manual.url(path): path for path in manual.files}
    errors += [f"{sources.get(page, page)}: {error}" for page, error in find_broken_references(site, pages)]
    if errors:
        print(*errors, "the manual has broken references. Correct them in the pages above.", sep="\n", file=sys.stderr)
        return os.EX_DATAERR
    print(site / "index.html")
    return 0


def write_markdown(manual: Manual, folder: Path) -> None:
    for path in manual.files:
        write(folder / path, manual.markdown(path).encode() if is_page(path) else (manual.root / path).read_bytes())


def render_site(manual: Manual, site: Path) -> bool:
    """Runs Hugo on a temporary project. Returns False if Hugo has failed, in which case its output has been printed."""
    with tempfile.TemporaryDirectory(prefix="membership-site-") as scratch:
        project = Path(scratch, "project")
        shutil.copytree(Path(__file__).parent / "hugo", project)
        navigation = {part: manual.navigation(index) for part, index in PART_INDEXES.items()}
        write(project / "data/navigation.json", json.dumps(navigation).encode())
        # The pages are numbered, because Hugo gives a meaning to folders and to names such as index.md.
        for number, (path, markdown) in enumerate(manual.site_pages()):
            url = manual.url(path)
            front_matter = {"title": manual.title(path), "url": f"/{url}", "self": url, "root": "../" * url.count("/"),
                            "part": part_of(path)}
            write(project / f"content/page-{number}.md", f"{json.dumps(front_matter)}\n\n{markdown}".encode())
        for image in filter(is_image, manual.files):
            write(project / "static" / image, (manual.root / image).read_bytes())
        command = ["hugo", "--source", str(project), "--destination", str(site), "--cacheDir", f"{scratch}/cache"]
        hugo = subprocess.run(command, capture_output=True, text=True, check=False)
    if hugo.returncode != 0:
        print(f"{hugo.stdout}{hugo.stderr}hugo exited with code {hugo.returncode}", file=sys.stderr)
    return hugo.returncode == 0


def write_search_index(manual: Manual, pages: dict[str, HtmlPage], file: Path) -> list[str]:
    """Writes the text of all pages as a script, because a browser does not let a page on file:// fetch data. Returns the errors."""
    unused = keywords.read_keywords(manual.root)
    index = []
    for path in sorted(filter(is_page, manual.files - set(PART_INDEXES.values()))):
        sections = [
            {
                "anchor": section.anchor,
                "heading": section.heading.strip(),
                "parent": section.parent,
                "keywords": unused.pop(f"{path}#{section.anchor}" if number else path, []),
                "passages": [" ".join(passage.split()) for passage in section.passages if passage.strip()],
            }
            for number, section in enumerate(pages[manual.url(path)].sections)
        ]
        is_internal = part_of(path) == "internals"
        index.append({"url": manual.url(path), "title": manual.title(path), "isInternal": is_internal, "sections": sections})
    write(file, f"window.searchIndex = {json.dumps(index, indent=0)};\n".encode())
    return [f"{keywords.LIST}: {section} is not in the manual" for section in unused]


def write(file: Path, content: bytes) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(content)


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve()))
