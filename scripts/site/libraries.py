"""Installs the libraries of the search in the versions of package-lock.json, and joins them into one script with their licenses."""

import shutil
import subprocess
from pathlib import Path

_HERE = Path(__file__).parent


class InstallError(Exception):
    """npm has failed. The message has its output."""


def bundle_libraries(prefix: Path) -> str:
    """Returns a classic script that defines MiniSearch and stemmer, because a browser loads no modules from file://."""
    _install(prefix)

    def read(path: str) -> str:
        return (prefix / "node_modules" / path).read_text(encoding="utf-8")

    minisearch = read("minisearch/dist/umd/index.js").partition("//# sourceMappingURL")[0]
    stemmer = read("stemmer/index.js").replace("export function stemmer", "return function stemmer")
    return (f"/* MiniSearch\n\n{read('minisearch/LICENSE.txt')}*/\n{minisearch}\n"
            f"/* stemmer\n\n{read('stemmer/license')}*/\nglobalThis.stemmer = (() => {{\n{stemmer}}})();\n")


def _install(prefix: Path) -> None:
    lock, installed = (_HERE / "package-lock.json").read_bytes(), prefix / "installed"
    if installed.exists() and installed.read_bytes() == lock:
        return
    prefix.mkdir(parents=True, exist_ok=True)
    for name in ("package.json", "package-lock.json"):
        shutil.copy(_HERE / name, prefix)
    command = ["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"]
    npm = subprocess.run(command, cwd=prefix, capture_output=True, text=True, check=False)
    if npm.returncode != 0:
        raise InstallError(f"{npm.stdout}{npm.stderr}npm could not install the libraries of the search into {prefix}")
    installed.write_bytes(lock)
