"""Parses code blocks as tests/support/Manual/ManualPage.cs does. Labels on the fence, which release 0.1.0 has, are read as well."""

import re
from dataclasses import dataclass, replace


@dataclass(frozen=True)
class Block:
    section: str
    language: str
    text: str
    hosts: str = ""
    file: str = ""
    is_repeated: bool = False
    is_illustration: bool = False

    @property
    def is_labelled(self) -> bool:
        return bool(self.hosts or self.file)

    def describe(self) -> list[str]:
        """Returns a line that says how the block is typed, and then its content. A file is written on all hosts."""
        return [f"[{self.section}] {self.language} {self.file or self.hosts}{' until' * self.is_repeated}", *self.text.splitlines()]


def parse(markdown: str) -> list[Block]:
    section = ""
    blocks = []
    for match in re.finditer(r"(?ms)^## ([^\n]+)$|^```([^\n]*)\n(.*?)^```$", markdown):
        if match[1]:
            section = match[1]
            continue
        language, _, label = match[2].partition(" ")
        block = Block(section, language, match[3])
        blocks.append(_apply_fence_label(block, label) if label else _apply_first_line(block))
    return blocks


def _apply_fence_label(block: Block, label: str) -> Block:
    if label.startswith("file="):
        return replace(block, file=label.removeprefix("file="))
    hosts, until, _ = label.partition(" until")
    return replace(block, hosts=hosts, is_repeated=bool(until))


def _apply_first_line(block: Block) -> Block:
    line = re.match(r"(?:#|<!--) ((?:On |File /).*?)(?: -->)?\n", block.text)
    if not line:
        return block
    block = replace(block, text=block.text[line.end():])
    if re.match("On (any|each|every|the|a|one|your) ", line[1]):
        return replace(block, is_illustration=True)
    parts = re.fullmatch(r"File (/\S+)|On (\w+(?:(?:, | and )\w+)*)(?:, file (/\S+)|(, repeat until .+))?", line[1])
    if not parts:
        raise ValueError(f'"{line[1]}" under "{block.section}" names neither hosts (On n1 and n2) nor a place (On any node)')
    return replace(block, hosts=re.sub(", | and ", " ", parts[2] or ""), file=parts[1] or parts[3] or "", is_repeated=bool(parts[4]))
