"""The package agrees with the rest of the repository."""

import sys
import tomllib
import unittest

from support import ROOT, run

PROJECT = ROOT / "clients/python"


class Package(unittest.TestCase):
    def test_generated_files_match_the_proto_files(self):
        self.assertEqual("", run(sys.executable, PROJECT / "generate.py", "--check"))

    def test_version_and_license_are_those_of_the_product(self):
        version = tomllib.loads((PROJECT / "pyproject.toml").read_text())["project"]["version"]
        self.assertIn(f"<Version>{version}</Version>", (ROOT / "Directory.Build.props").read_text())
        self.assertEqual((ROOT / "LICENSE").read_text(), (PROJECT / "LICENSE").read_text())
