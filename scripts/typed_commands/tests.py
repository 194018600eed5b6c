"""Finds the tests of a source tree that type pages of the manual, and what each of them takes from its pages.

The names of the pages come from the tests' sources. The shell tests' own functions are called, with stand-ins that print the commands.
"""

import re
import subprocess
from collections.abc import Callable, Iterable, Iterator
from fnmatch import fnmatch
from pathlib import Path

from typed_commands import readers

# The first pattern that matches the path of a test applies.
_READERS: dict[str, list[Callable[[str], Iterable[str]]]] = {
    "*/Cli.Tests/Docs/*DocumentTests.cs": [readers.command_lines],
    "*/Packages.Tests/Debian/*": [readers.command_lines],
    "*/FenceRehearsalTests.cs": [readers.unlabelled_shell],
    "*/WalkthroughTests.cs": [lambda page: readers.walkthrough(page, "A first program", "A first lock")],
    "*/InstalledPackageTests.cs": [lambda page: readers.walkthrough(page, "Installing", "Locks")],
    "*/ContainerTests.cs": [readers.labelled_blocks, readers.first_unlabelled_yaml],
    "*/FailoverDocumentTests.cs": [readers.common_commands],
    "*/FencingDocumentTests.cs": [readers.labelled_blocks, readers.common_commands],
    "*/GatewayTests.cs": [readers.first_three_blocks],
    "*/PlacementDocumentTests.cs": [readers.placement_examples],
    "*/RemoteAccessTests.cs": [readers.unlabelled_shell],
    "*/EndToEnd/*.cs": [readers.labelled_blocks],
    "clients/python/*": [readers.python_examples],
}

_STAND_INS = """
root=$PWD GUESTS=$PWD/tests/system/Guests nodes=NODES configuration=CONFIGURATION
date() { :; }
on() { echo "on $1: $2"; }
on_each() { echo "on each of $1: $2"; }
put() { echo "put on $1: $2"; cat; }
await() { echo "until it succeeds:"; "${@:2}"; }
expect_equal() { [[ $2 == "$3" ]] || echo "fails: $1"; }
fail() { echo "fails: $1"; }
"""


def list_typed(root: Path) -> dict[str, list[str]]:
    """Returns the lines that each test file takes from the manual."""
    typed = {}
    for file in [*root.glob("tests/**/*.cs"), *root.glob("clients/python/tests/*.py")]:
        test = file.relative_to(root).as_posix()
        chosen = next((each for pattern, each in _READERS.items() if fnmatch(test, pattern)), None)
        if chosen and (pages := dict.fromkeys(_find_pages(root, file.read_text()))):
            typed[test] = [line for page in pages for read in chosen for line in read(page.read_text())]
    typed.update(_call_functions(root, "Guests", "lib/cluster.sh", r"(?m)^ *(type_(?:page|block yaml) .*)"))
    typed.update(_call_functions(root, "Balancer", "steps.sh", r"example \w+ \d+"))
    return typed


def _find_pages(root: Path, source: str) -> Iterator[Path]:
    for name in re.findall(r'"(?:docs/)?([a-z/-]+\.md)"', source):
        pages = list((root / "docs").rglob(name))
        if len(pages) != 1:
            raise FileNotFoundError(f"a test reads {name}, but the manual has {len(pages)} pages of that name")
        yield pages[0]


def _call_functions(root: Path, suite: str, library: str, call: str) -> Iterator[tuple[str, list[str]]]:
    folder = root / "tests/system" / suite
    functions = re.findall(r"(?ms)^(?:type_page|type_block|example)\(\) \{$.*?^\}$", (folder / library).read_text())
    for file in folder.rglob("*.sh"):
        if calls := re.findall(call, file.read_text()):
            output = subprocess.check_output(["bash", "-euc", "\n".join([_STAND_INS, *functions, *calls])], cwd=root, text=True)
            yield file.relative_to(root).as_posix(), output.splitlines()
