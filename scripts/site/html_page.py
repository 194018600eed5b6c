"""Reads the generated HTML, for the link check and for the search index."""

import posixpath
from collections.abc import Iterator
from dataclasses import dataclass, field
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

_HEADINGS = ("h1", "h2", "h3", "h4", "h5", "h6")
_PASSAGES = ("p", "li", "tr", "pre")


@dataclass
class Section:
    """A heading and the text up to the next heading. A table cell with an anchor counts as a heading."""

    anchor: str
    parent: str  # the second-level heading above a lower one
    heading: str = ""
    passages: list[str] = field(default_factory=lambda: [""])  # paragraphs, list items, table rows and code blocks


class HtmlPage(HTMLParser):
    """The anchors and references of one file, and the sections of its main element."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: list[str] = []
        self.resources: list[str] = []  # URLs that the browser loads without a click
        self.sections: list[Section] = []
        self._in_main = False
        self._in_heading = False
        self._in_cell = False
        self._chapter: Section | None = None
        self.feed(file.read_text(encoding="utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        attributes = {name: value for name, value in attrs if value is not None}
        if "id" in attributes:
            self.anchors.add(attributes["id"])
        references = self.links if tag in ("a", "form") else self.resources
        references.extend(attributes[name] for name in ("href", "src", "action") if name in attributes)
        if tag == "main":
            self._in_main = True
        elif tag == "td":
            self._in_cell = True
        elif self._in_main and (tag in _HEADINGS or (self._in_cell and "id" in attributes)):
            self._in_heading = True
            is_chapter = tag in ("h1", "h2")
            self.sections.append(Section(attributes.get("id", ""), self._chapter.heading if self._chapter and not is_chapter else ""))
            if tag == "h2":
                self._chapter = self.sections[-1]
        elif tag in _PASSAGES and self._in_main and self.sections:
            self.sections[-1].passages.append("")

    def handle_endtag(self, tag: str) -> None:
        if tag == "main":
            self._in_main = False
        elif tag in _HEADINGS or tag == "td":
            self._in_heading = self._in_cell = False

    def handle_data(self, data: str) -> None:
        if self._in_heading:
            self.sections[-1].heading += data
        elif self._in_main and self.sections:
            self.sections[-1].passages[-1] += data


def find_broken_references(site: Path, pages: dict[str, HtmlPage]) -> Iterator[tuple[str, str]]:
    """Yields the page and a description of each link, anchor or resource that would not work on a host without a network."""
    files = {file.relative_to(site).as_posix() for file in site.rglob("*") if file.is_file()}
    for name, page in pages.items():
        for reference in dict.fromkeys(page.links + page.resources):
            url = urlsplit(reference)
            if url.scheme or url.netloc:
                if reference in page.resources and url.scheme != "data":
                    yield name, f"{reference} would be loaded from the network"
                continue
            target = posixpath.normpath(posixpath.join(posixpath.dirname(name), unquote(url.path))) if url.path else name
            if target not in files:
                yield name, f"broken link {reference}"
            elif url.fragment and (target not in pages or unquote(url.fragment) not in pages[target].anchors):
                yield name, f"broken anchor {reference}"
