"""Serves moved and removed pages at their earlier addresses, which are in bookmarks and runbooks.

Each address gets a full copy with a canonical link. On file://, a redirect would need a script to keep the anchor.
"""

import posixpath
import re
from pathlib import Path

from manual import Manual, file_url, is_image, relative_url

LIST = "scripts/site/moved-pages.txt"


def copy_moved_pages(manual: Manual, site: Path) -> list[str]:
    """Writes the copies into a finished site. Returns an error for each line of the list that cannot be served."""
    errors = []
    moves = _read_moves(manual.root / LIST)
    for old in moves:
        new = _follow(moves, old)
        address = f"{old}/index.html" if new in manual.folders else file_url(old)
        source, copy = site / manual.url(new), site / address
        if not source.exists():
            errors.append(f"{LIST}: {new} is not in the manual")
        elif copy.exists():
            errors.append(f"{LIST}: another page has the address of {old}")
        else:
            copy.parent.mkdir(parents=True, exist_ok=True)
            content = source.read_bytes()
            copy.write_bytes(content if is_image(new) else _relocate(content.decode(), manual.url(new), address).encode())
    return errors


def _read_moves(file: Path) -> dict[str, str]:
    lines = (line.split() for line in file.read_text(encoding="utf-8").splitlines() if line and not line.startswith("#"))
    return {old: new for old, new in lines}


def _follow(moves: dict[str, str], path: str) -> str:
    """Returns the last path of a page that may have moved several times. The number of steps is bounded, in case of a cycle."""
    for _ in moves:
        path = moves.get(path, path)
    return path


def _relocate(html: str, url: str, address: str) -> str:
    canonical = relative_url(url, address)
    html = re.sub(r'(<[^<>]* (?:href|src|action)=")([^"#:]+)(?=["#])',
                  lambda match: match[1] + posixpath.normpath(posixpath.join(posixpath.dirname(canonical), match[2])), html)
    notice = f'<p class="moved">This page has a <a href="{canonical}">new address</a>.</p>\n'
    return html.replace("</head>", f'<link rel="canonical" href="{canonical}">\n</head>', 1).replace("<h1", f"{notice}<h1", 1)
