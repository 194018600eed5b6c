"""The package agrees with the rest of the repository."""

import importlib.util
import sys
import unittest

from support import ROOT, run

PROJECT = ROOT / "clients/python"


class Package(unittest.TestCase):
    def test_generated_files_match_the_proto_files(self):
        self.assertEqual("", run(sys.executable, PROJECT / "generate.py", "--check"))

    @unittest.skipUnless(importlib.util.find_spec("setuptools"), "needs the Debian package python3-setuptools")
    def test_version_is_that_of_the_product(self):
        self.assertEqual(run(ROOT / "scripts/release-number.sh"), run(sys.executable, "setup.py", "--version", cwd=PROJECT))

    def test_license_is_that_of_the_product(self):
        self.assertEqual((ROOT / "LICENSE").read_text(), (PROJECT / "LICENSE").read_text())
