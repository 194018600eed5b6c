#!/usr/bin/env python3
"""Shows whether the tests take the same commands from the manual as at another revision, without running the tests.

    scripts/compare-typed-commands.py REVISION

Prints one line for each test file that reads a page, and the differences. Exits with 1 if there are any: run those tests.

Each tree's own release number is ignored in two places: the VERSION column of `mbr status`, and the reference to Membership.Client.
The README's example is not compared: release 0.1.0 has none, and WalkthroughTests checks that it equals the one on the SDK page.
"""

import difflib
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from typed_commands.tests import list_typed


def main(arguments: list[str]) -> int:
    if len(arguments) != 1 or arguments[0].startswith("-"):
        print("usage: scripts/compare-typed-commands.py REVISION", file=sys.stderr)
        return os.EX_USAGE
    root = Path(__file__).resolve().parents[1]
    archive = subprocess.run(["git", "archive", arguments[0], "docs", "tests", "clients", "Directory.Build.props"],
                             cwd=root, stdout=subprocess.PIPE, check=False)
    if archive.returncode != 0:
        return os.EX_USAGE
    with tempfile.TemporaryDirectory(prefix="membership-typed-") as folder:
        subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
        before = list_without_release(Path(folder))
    after = list_without_release(root)

    tests = sorted(before.keys() | after.keys())
    changed = [test for test in tests if before.get(test) != after.get(test)]
    for test in tests:
        print(f"{'DIFFERS' if test in changed else 'same':7} {len(after.get(test, [])):4} lines  {test}")
        for line in difflib.unified_diff(before.get(test, []), after.get(test, []), arguments[0], "work tree", n=1, lineterm=""):
            print(f"    {line}")
    print(f"{len(tests) - len(changed)} passed, {len(changed)} failed")
    return int(bool(changed))


def list_without_release(root: Path) -> dict[str, list[str]]:
    """Returns the lines that each test takes, with a placeholder for the release number of that tree."""
    release, series = re.findall(r"<Version>((\d+\.\d+)\..*?)</Version>", (root / "Directory.Build.props").read_text())[0]
    number = re.compile(rf"^(prints .* member .* ){re.escape(release)}(?= )|^(#:package Membership\.Client@){re.escape(series)}(?=\.\*$)")
    return {test: [number.sub(r"\1\2RELEASE", line) for line in lines] for test, lines in list_typed(root).items()}


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
