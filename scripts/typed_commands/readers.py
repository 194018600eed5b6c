"""Each function returns the lines that one kind of C# or Python test takes from a page. Change it together with that test."""

import re
from collections.abc import Iterator

from typed_commands.blocks import Block, parse


def command_lines(page: str) -> Iterator[str]:
    """MarkdownCommands.Read, with the trailing comments, which give the exit codes."""
    follows_typed_block = False
    for block in parse(page):
        if block.is_illustration:
            follows_typed_block = False
        elif block.language == "sh" and block.hosts and not block.file and not block.is_repeated:
            follows_typed_block = True
            yield from (f"[{block.section}] {block.hosts}$ {line}" for line in block.text.splitlines() if line.strip())
        elif block.language not in ("text", "yaml"):
            yield f"the test rejects the page: {block}"
        elif block.language == "text" and follows_typed_block:
            yield from (f"prints {line}" for line in block.text.splitlines())


def labelled_blocks(page: str) -> list[str]:
    """DocumentationTestHosts.ReadCodeBlocks."""
    return [line for block in parse(page) if block.is_labelled and block.language in ("sh", "ini", "yaml") for line in block.describe()]


def unlabelled_shell(page: str) -> list[str]:
    return _texts([block for block in _typed(page) if block.language == "sh" and not block.is_labelled])


def first_unlabelled_yaml(page: str) -> list[str]:
    return _texts([block for block in _typed(page) if block.language == "yaml" and not block.is_labelled][:1])


def first_three_blocks(page: str) -> list[str]:
    return _texts(_typed(page)[:3])


def common_commands(page: str) -> list[str]:
    return re.findall("`(mbr [^`]+)`", "".join(re.findall("(?s)## Common commands.*?## ", page)[:1]))


def placement_examples(page: str) -> list[str]:
    nodes = re.findall(r"(name: n\d,) id: .*(has: \{.*?\})", page)
    return [*re.findall(r"(?m)^  - \{ name: \w+, type: .*$", page), *map(" ".join, nodes)]


def python_examples(page: str) -> list[str]:
    return "```\n".join(re.findall("(?s)```python\n(.*?)```", page)).splitlines()


def walkthrough(page: str, *headings: str) -> Iterator[str]:
    """WalkthroughProjectFixture: the commands and the first program under each heading."""
    for heading in headings:
        blocks = _typed(page.partition(f"## {heading}")[2].partition("\n## ")[0])
        yield from _texts([block for block in blocks if not block.language])
        yield from _texts([block for block in blocks if block.language in ("csharp", "python")][:1])


def _typed(page: str) -> list[Block]:
    return [block for block in parse(page) if not block.is_illustration]


def _texts(blocks: list[Block]) -> list[str]:
    return [line for block in blocks for line in ["```", *block.text.splitlines()]]
