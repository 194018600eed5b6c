"""Gives the package the product's release number. All other metadata is in pyproject.toml."""

from email import message_from_bytes
from pathlib import Path
from xml.etree import ElementTree

from setuptools import setup

PROJECT = Path(__file__).resolve().parent


def read_version() -> str:
    """Read the number from the repository, or from the metadata of a source distribution."""
    metadata, properties = PROJECT / "PKG-INFO", PROJECT / "../../Directory.Build.props"
    if metadata.exists():
        return str(message_from_bytes(metadata.read_bytes())["Version"])
    if properties.exists() and (version := ElementTree.parse(properties).findtext("PropertyGroup/Version")):
        return version
    raise SystemExit("The release number is in Directory.Build.props. Build this package inside a checkout of Membership.")


setup(version=read_version())
