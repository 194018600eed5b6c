"""Finds the files of the manual by following its links, and rewrites those links for the Markdown copy and for the site.

All paths are relative to the root of the repository.
"""

import posixpath
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from urllib.parse import quote, unquote, urlsplit

INDEX = "docs/README.md"
# The two parts of the site, each with its own navigation and search.
PART_INDEXES = {"manual": INDEX, "internals": "docs/internals/README.md"}

_FIRST_PAGES = (*PART_INDEXES.values(), "README.md", "CHANGELOG.md", "SECURITY.md", "CONTRIBUTING.md")
# Of these folders, the manual includes only the Markdown pages that it links to. Other links into them become plain text.
_SOURCE_FOLDERS = ("src", "tests", "bench", "scripts", ".ci")
_BUILD_FILES = ("bin", "obj", "__pycache__", "node_modules", "packages.lock.json")
_IMAGES = (".png", ".svg", ".jpg", ".gif")
_LANGUAGES = {".cs": "csharp", ".csproj": "xml", ".json": "json", ".proto": "protobuf", ".py": "python", ".service": "ini", ".sh": "sh",
              ".yaml": "yaml", ".yml": "yaml"}

# The first two alternatives consume code, in which nothing is a link. A link in another notation stays as it is, and so fails the check.
_CODE_OR_LINK = re.compile(
    r"^[ ]*(?P<fence>```+)[^`\n]*\n.*?^[ ]*(?P=fence)"
    r"|(?P<ticks>`+)(?:[^\n]|\n(?!\n))+?(?P=ticks)"
    r"|\[(?P<text>(?:`[^`]*`|[^\[\]`])*)\]\((?P<target>[^)\s]+)\)",
    re.MULTILINE | re.DOTALL,
)


class Manual:
    """The first pages and everything that they link to, directly or indirectly."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.files: set[str] = set()
        self.folders: set[str] = set()
        for page in _FIRST_PAGES:
            self._include(page)

    def url(self, path: str) -> str:
        """Returns the place of a file or folder in the site."""
        if path in self.folders:
            return self.url(f"{path}/README.md") if f"{path}/README.md" in self.files else f"{path}/index.html"
        return "index.html" if path == INDEX else _file_url(path)

    def title(self, path: str) -> str:
        heading = re.search(r"^# (.+)", self._read(path), re.MULTILINE) if is_page(path) else None
        return heading[1].replace("`", "") if heading else path

    def markdown(self, page: str) -> str:
        """Returns a page for the Markdown copy, in which every file keeps its path."""
        return self._rewrite_links(page, lambda path: relative_url(path, page))

    def site_pages(self) -> Iterator[tuple[str, str]]:
        """Yields the path and the Markdown source of each page of the site. Browsers download source files, so those get pages too."""
        for path in sorted(self.files):
            if is_page(path):
                yield path, self._site_page(path)
            elif not is_image(path):
                language = _LANGUAGES.get(posixpath.splitext(path)[1], "text")
                yield path, f"# `{path}`\n\n``````{language}\n{self._read(path).rstrip()}\n``````\n"
        for folder in sorted(self.folders):
            if f"{folder}/README.md" not in self.files:
                yield folder, f"# `{folder}`\n\n{self._listing(folder)}"

    def navigation(self, index: str) -> list[dict[str, object]]:
        """Returns the sections of an index with their links. Of a table, only the first column counts. A subheading has no URL."""
        sections: list[dict[str, object]] = []
        for section in re.split(r"^## ", self._read(index), flags=re.MULTILINE)[1:]:
            title, _, body = section.partition("\n")
            pages = []
            for group in re.split(r"^(?=### )", body, flags=re.MULTILINE):
                if heading := re.match("### (.+)", group):
                    pages.append({"title": heading[1], "url": ""})
                entries = re.sub(r"^\|([^|\n]*)\|.*", r"\1", group, flags=re.MULTILINE)
                pages += [{"title": _capitalize(text).replace("`", ""), "url": self.url(path)}
                          for text, path in self._links(index, entries) if self._contains(path)]
            sections.append({"title": title, "pages": pages})
        return sections

    def _include(self, path: str) -> None:
        if self._contains(path) or (path.split("/")[0] in _SOURCE_FOLDERS and not is_page(path)):
            return
        if (self.root / path).is_dir():
            self.folders.add(path)
            for entry in self._entries(path):
                self._include(entry)
            return
        self.files.add(path)
        if is_page(path):
            for _, linked in self._links(path, self._read(path)):
                self._include(linked)

    def _site_page(self, page: str) -> str:
        text = self._rewrite_links(page, lambda path: relative_url(self.url(path), self.url(page)))
        folder, name = posixpath.split(page)
        if name == "README.md" and folder in self.folders and page not in PART_INDEXES.values():
            text += f"\n## Files\n\n{self._listing(folder)}"
        return text

    def _listing(self, folder: str) -> str:
        lines = []
        for entry in self._entries(folder):
            if self.url(entry) != self.url(folder):
                label = self.title(entry) if is_page(entry) else f"`{posixpath.basename(entry)}`"
                lines.append(f"- [{label}]({relative_url(self.url(entry), self.url(folder))})\n")
        return "".join(lines)

    def _rewrite_links(self, page: str, locate: Callable[[str], str]) -> str:
        def rewrite(match: re.Match[str]) -> str:
            path = self._resolve(page, match["target"])
            if path is None:
                return match[0]
            text = match["text"]
            if not self._contains(path):
                return text if path in text else f"{text} (`{path}`)"
            _, mark, anchor = match["target"].partition("#")
            return f"[{text}]({locate(path)}{mark}{anchor})"

        return _CODE_OR_LINK.sub(rewrite, self._read(page))

    def _links(self, page: str, markdown: str) -> Iterator[tuple[str, str]]:
        for match in _CODE_OR_LINK.finditer(markdown):
            if path := self._resolve(page, match["target"]):
                yield match["text"], path

    def _resolve(self, page: str, target: str | None) -> str | None:
        """Returns the path that a link names, or None unless that is another file or folder that exists in the repository."""
        url = urlsplit(target or "")
        if url.scheme or url.netloc or not url.path:
            return None
        path = posixpath.normpath(posixpath.join(posixpath.dirname(page), unquote(url.path)))
        if path == ".":
            return "README.md"
        return path if not path.startswith(("..", "/")) and (self.root / path).exists() else None

    def _entries(self, folder: str) -> list[str]:
        names = sorted(entry.name for entry in (self.root / folder).iterdir())
        return [f"{folder}/{name}" for name in names if name not in _BUILD_FILES and not name.startswith(".")]

    def _contains(self, path: str) -> bool:
        return path in self.files or path in self.folders

    def _read(self, path: str) -> str:
        return (self.root / path).read_text(encoding="utf-8", errors="replace")


def part_of(path: str) -> str:
    is_internal = f"{path}/".startswith("docs/internals/") or path.split("/")[0] in (*_SOURCE_FOLDERS, "CONTRIBUTING.md")
    return "internals" if is_internal else "manual"


def is_page(path: str) -> bool:
    return path.endswith(".md")


def is_image(path: str) -> bool:
    return path.endswith(_IMAGES)


def _file_url(path: str) -> str:
    return path if is_image(path) else f"{path.removesuffix('.md')}.html"


def relative_url(target: str, page: str) -> str:
    return quote(posixpath.relpath(f"/{target}", posixpath.dirname(f"/{page}")))


def _capitalize(text: str) -> str:
    """Leaves names such as gRPC as they are."""
    return text if text[1:2].isupper() else text[:1].upper() + text[1:]
