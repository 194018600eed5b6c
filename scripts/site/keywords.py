"""Reads the phrases under which the search also finds a section."""

from pathlib import Path

LIST = "scripts/site/keywords.txt"


def read_keywords(root: Path) -> dict[str, list[str]]:
    """Returns the phrases for each "PAGE#ANCHOR" or "PAGE"."""
    texts: dict[str, str] = {}
    section = ""
    for line in (root / LIST).read_text(encoding="utf-8").splitlines():
        if line.startswith(" "):
            texts[section] = texts.get(section, "") + line
        elif line and not line.startswith("#"):
            section = line
    return {section: [phrase.strip() for phrase in text.split(";")] for section, text in texts.items()}
