"""The parts of scripts/compare-typed-commands.py."""
