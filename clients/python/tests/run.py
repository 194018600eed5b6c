"""Runs the tests, with the options of unittest. The last line is "N passed, N failed, N skipped"."""

import faulthandler
import sys
import unittest
from pathlib import Path

here = Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path.insert(0, str(here.parent / "src"))
faulthandler.dump_traceback_later(600, exit=True)

result = unittest.main(module=None, argv=[sys.argv[0], "discover", "-s", str(here), *sys.argv[1:]], exit=False).result
failed, skipped = len(result.failures) + len(result.errors), len(result.skipped)
print(f"{max(result.testsRun - failed - skipped, 0)} passed, {failed} failed, {skipped} skipped")
sys.exit(bool(failed or not result.testsRun))
