"""Tests scripts/build-site.sh on small manuals, and on the real one. The last line is "N passed, N failed, N skipped"."""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[3]
INDEX = "# Documentation\n\n## Start\n\n| Page | Contents |\n|---|---|\n| [guide](guide.md) | not the [changelog](../CHANGELOG.md) |\n"
ANSWERS = {
    "which ports to open": "reference/ports.html#firewall-rules-which-ports-to-open",
    "reboot a node": "recipes/routine-tasks.html#reboot-a-node",
    "remove a node": "guide/changing.html#remove-a-node",
    "change a node's address": "guide/changing.html#change-a-nodes-address",
    "add a link": "recipes/routine-tasks.html#add-a-link",
    "rename a node": "recipes/routine-tasks.html#rename-a-node",
    "fail back": "recipes/routine-tasks.html#fail-back",
    "restore a backup": "recipes/backup.html#restore-a-backup",
    "uninstall": "recipes/routine-tasks.html#uninstall",
    "elect a leader": "guide/applications.html#elect-a-leader",
    "send to a group": "guide/applications.html#send-a-message-to-a-group",
    "what happens in a partition": "guide/failures.html#what-happens-in-a-partition",
    "firewall rules": "reference/ports.html#firewall-rules-which-ports-to-open",
    "put a node in standby for maintenance": "recipes/routine-tasks.html#put-a-node-in-standby",
    "delete a dead member": "recipes/backup.html#remove-a-failed-node",
    "add a second ring": "recipes/routine-tasks.html#add-a-link",
    "change hostname": "recipes/routine-tasks.html#rename-a-node",
    "destroy the cluster": "recipes/routine-tasks.html#destroy-a-cluster",
    "broadcast a message": "guide/applications.html#send-a-message-to-a-group",
    "network split": "guide/failures.html#what-happens-in-a-partition",
    "Where are the logs?": "guide/troubleshooting.html#troubleshooting",
    "How do I move the floating IP to another node by hand?": "guide/services.html#common-commands",
    "Can I get a Slack message when a failover happens?": "recipes/alerts.html#post-to-a-url-or-run-a-command",
    "How do I clear a failed service so it starts again?": "guide/services.html#common-commands",
    "How do I reboot a server for kernel updates?": "recipes/routine-tasks.html#reboot-a-node",
    "Can I run a cluster with only two servers?": "guide/quorum.html#two-nodes-with-a-witness",
    "How do I set up STONITH with IPMI?": "guide/fencing.html#set-up-a-fence-device",
    "Why is my resource not starting?": "guide/troubleshooting.html#a-resource-does-not-start-or-stays-blocked",
    "A node died permanently, how do I replace it?": "recipes/backup.html#replace-a-lost-node",
    "How do I force quorum when most nodes are down?": "recipes/backup.html#recover-from-a-lost-majority",
    "How do I do a planned switchover of the Postgres primary?": "recipes/postgresql.html#switch-over",
    "How do I undo a bad configuration change?": "guide/changing.html#versions-and-rollback",
    "How do I stop the VIP from moving back after the node returns?": "recipes/routine-tasks.html#fail-back",
    "What Linux distributions are supported?": "reference/installation.html#installation",
    "How much CPU and RAM does the daemon use when idle?": "reference/performance.html#idle-resource-usage",
    "How do I take a distributed lock in C#?": "guide/applications.html#take-a-lock",
    "How can I share a dictionary between several processes?": "guide/shared-state.html#a-dictionary",
    "How do I unit test code that uses locks?": "reference/dotnet.html#a-cluster-in-the-test",
    "Does it work with gunicorn workers?": "reference/python.html#fork-gevent-and-servers",
    "Can I use it from Go or Java?": "reference/locks.html#locks-in-other-languages",
    "timing.grace": "reference/configuration.html#timing",
    "MB1203": "reference/error-codes.html#mb1203",
}


class SiteTests(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(tempfile.mkdtemp(prefix="membership site ")).resolve()
        self.addCleanup(shutil.rmtree, self.root)
        self.out = self.root / ".build/site"
        shutil.copytree(REPOSITORY / "scripts/site", self.root / "scripts/site")
        self.script = shutil.copy(REPOSITORY / "scripts/build-site.sh", self.root / "scripts")
        for page in ("README.md", "CHANGELOG.md", "SECURITY.md", "CONTRIBUTING.md", "docs/guide.md", "docs/internals/README.md"):
            self.write(page, "# Title\n")
        self.write("docs/README.md", INDEX)
        self.write("scripts/site/keywords.txt", "")
        libraries = REPOSITORY / ".build/site-libraries"  # shared, so that npm runs once
        libraries.mkdir(parents=True, exist_ok=True)
        self.out.parent.mkdir()
        (self.out.parent / libraries.name).symlink_to(libraries)

    def test_real_manual_has_no_broken_link_in_either_format(self) -> None:
        result = run(REPOSITORY / "scripts/build-site.sh", self.out)

        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertEqual(result.stdout, f"{self.out}/html/index.html\n")
        for page in REPOSITORY.glob("docs/**/*.md"):
            self.assertTrue((self.out / "markdown" / page.relative_to(REPOSITORY)).exists(), f"no page links to {page}")
        for page in self.out.glob("markdown/**/*.md"):
            prose = re.sub(r"(?ms)^\s*```.*?^\s*```|`[^`\n]*`", "", page.read_text())
            for target in re.findall(r"\]\(([^)\s#:]+)[)#]", prose):
                self.assertTrue((page.parent / target).exists(), f"{page} links to {target}")

    def test_broken_references_fail_the_build_and_name_their_page(self) -> None:
        self.write("docs/guide.md", "# Guide\n\n[a](gone.md) [b](#nowhere) [c](../README.md#absent) [d](../src/Gone.cs) [e][f]\n"
                                    "![g](https://example.invalid/g.png) [h](https://example.invalid/)\n\n[f]: README.md\n")

        result = run(self.script)

        self.assertEqual(result.returncode, 65)
        self.assertEqual(result.stderr.splitlines()[:-1], [f"docs/guide.md: {error}" for error in (
            "broken link gone.md", "broken anchor #nowhere", "broken anchor ../README.html#absent", "broken link ../src/Gone.cs",
            "broken link README.md", "https://example.invalid/g.png would be loaded from the network")])

    def test_anchors_are_those_of_GitHub(self) -> None:
        html = self.build_guide("## 1. Fencing (STONITH)\n## `timing.token_max` and `--json`\n## What's new?\n## A / B\n## A / B\n")

        self.assertEqual(re.findall('<h2 id="(.*?)"', html),
                         ["1-fencing-stonith", "timingtoken_max-and---json", "whats-new", "a--b", "a--b-1"])

    def test_code_and_options_stay_as_they_were_typed(self) -> None:
        html = self.build_guide("Use --json or `[a](../README.md)`.\n\n1. Run:\n\n   ```text\n   # [b](../README.md)\n   ```\n")

        self.assertIn("Use --json or <code>[a](../README.md)</code>.", html)
        self.assertRegex(html, r"(?s)<ol>.*<pre.*# \[b\]\(\.\./README\.md\).*</pre>.*</ol>")

    def test_navigation_has_the_first_column_of_the_index(self) -> None:
        navigation = self.build_guide("").split('<nav class="pages"')[1].split("</nav>")[0]

        self.assertIn("<details open><summary>Start</summary>", navigation)
        self.assertEqual(re.findall("<a .*</a>", navigation), ['<a href="../docs/guide.html" aria-current="page">Guide</a>'])

    def test_linked_samples_are_included_without_their_build_output(self) -> None:
        self.write("samples/Chat/Program.cs", "// chat")
        self.write("samples/Chat/obj/project.assets.json", "{}")

        self.assertIn('<a href="../samples/Chat/index.html">chat</a>', self.build_guide("[chat](../samples/Chat)"))
        self.assertIn('href="Program.cs.html"', self.read("html/samples/Chat/index.html"))
        self.assertIn("// chat", self.read("html/samples/Chat/Program.cs.html"))
        self.assertEqual(os.listdir(self.out / "markdown/samples/Chat"), ["Program.cs"])

    def test_links_to_source_files_become_their_paths(self) -> None:
        self.write("src/Rule.cs", "")

        html = self.build_guide("[the\nrule](../src/Rule.cs), [`src/Rule.cs`](../src/Rule.cs)")

        self.assertIn("the\nrule (<code>src/Rule.cs</code>), <code>src/Rule.cs</code>", html)
        self.assertIn("the\nrule (`src/Rule.cs`), `src/Rule.cs`", self.read("markdown/docs/guide.md"))

    def test_search_index_has_the_sections_without_the_navigation(self) -> None:
        self.build_guide("## Fencing\n\n| Key | Value |\n|---|---|\n| `a` | b < c |\n")

        pages = json.loads(self.read("html/search-index.js").removeprefix("window.searchIndex = ").removesuffix(";\n"))
        self.assertIn({"url": "docs/guide.html", "title": "Guide", "isInternal": False, "sections": [
            {"anchor": "guide", "heading": "Guide", "parent": "", "keywords": [], "passages": []},
            {"anchor": "fencing", "heading": "Fencing", "parent": "", "keywords": [], "passages": ["Key Value", "a b < c"]}]}, pages)

    def test_internals_have_their_own_navigation_and_search(self) -> None:
        self.write("docs/internals/README.md", "# Internals\n\n## Design\n\n- [Ring](ring.md)\n")
        self.write("docs/internals/ring.md", "# Ring\n\nThe token.\n")

        manual, internals = self.build_guide("The token."), self.read("html/docs/internals/ring.html")

        self.assertEqual([re.findall("<summary>(.*)</summary><ul>", html) for html in (manual, internals)], [["Start"], ["Design"]])
        self.assertEqual(['name="internals"' in html for html in (manual, internals)], [False, True])
        self.assertEqual(self.search("token"), {"token": ["docs/guide.html#guide"]})
        self.assertEqual(self.search("token", part="internals"), {"token": ["docs/internals/ring.html#ring"]})

    def test_libraries_carry_their_licenses(self) -> None:
        self.build_guide("")

        self.assertEqual(self.read("html/search-libraries.js").count("Permission is hereby granted"), 2)

    def test_real_manual_answers_common_questions_within_three_hits(self) -> None:
        run(REPOSITORY / "scripts/build-site.sh", self.out)

        hits = self.search(*ANSWERS)

        self.assertEqual({question: hits[question] for question, answer in ANSWERS.items() if f"docs/{answer}" not in hits[question]}, {})

    def test_search_ranks_the_migration_pages_last(self) -> None:
        parts = ("guide", "recipes", "reference", "migration")
        for part in parts:
            self.write(f"docs/{part}/a.md", "# Page\n\n## Draining servers\n\nWait.\n")
        self.build_guide(" ".join(f"[a]({part}/a.md)" for part in parts))
        question = "How do I drain a server?"

        self.assertCountEqual(self.search(question)[question], [f"docs/{part}/a.html#draining-servers" for part in parts[:3]])

    def test_search_ranks_by_the_words_that_match(self) -> None:
        self.build_guide("## X\n\nred\n\n## Y\n\nred green\n")
        question = "Why is the red lamp green or blue?"

        self.assertEqual(self.search(question, "blue"), {question: ["docs/guide.html#y", "docs/guide.html#x"], "blue": []})

    def test_search_finds_other_forms_and_spellings_and_unfinished_words(self) -> None:
        self.build_guide("## X\n\nFencing precedes the failover of a virtual IP to the witness.\n")
        queries = ("fenced", "fails over", "floating IP", "prec", "preceedes")

        self.assertEqual(self.search(*queries), {query: ["docs/guide.html#x"] for query in queries})

    def test_search_finds_a_section_by_its_keywords_and_a_stale_entry_fails_the_build(self) -> None:
        self.write("scripts/site/keywords.txt", "docs/guide.md\n    red\ndocs/guide.md#x\n    green;\n    blue\n")
        self.build_guide("## X\n")

        self.assertEqual(self.search("red", "blue"), {"red": ["docs/guide.html#guide"], "blue": ["docs/guide.html#x"]})
        self.write("docs/guide.md", "# Guide\n")
        self.assertIn("keywords.txt: docs/guide.md#x is not in the manual", run(self.script).stderr)

    def test_search_ranks_a_name_above_its_words(self) -> None:
        self.build_guide("## X\n\nA link down.\n\n## Y\n\nSet `link_down` to a higher value.\n")

        self.assertEqual(self.search("link_down"), {"link_down": ["docs/guide.html#y", "docs/guide.html#x"]})

    def test_search_ranks_a_word_above_its_synonym(self) -> None:
        self.build_guide("## Remove\n\n## Delete\n")

        self.assertEqual(self.search("delete"), {"delete": ["docs/guide.html#delete", "docs/guide.html#remove"]})

    def test_search_leads_to_a_table_row_with_an_anchor(self) -> None:
        self.build_guide('| Code | Fix |\n|---|---|\n| <a id="mb1"></a>`MB1` | wait |\n| <a id="mb2"></a>`MB2` | retry |\n')

        self.assertEqual(self.search("MB1", "retry"), {"MB1": ["docs/guide.html#mb1"], "retry": ["docs/guide.html#mb2"]})

    def test_folder_with_other_files_is_refused(self) -> None:
        self.assertEqual(run(self.script, self.root / "docs").returncode, 73)
        self.assertEqual(sorted(os.listdir(self.root / "docs")), ["README.md", "guide.md", "internals"])

    def test_missing_generator_is_reported_with_its_package(self) -> None:
        (self.root / "path").mkdir()
        for program in ("bash", "dirname", "readlink"):
            (self.root / "path" / program).symlink_to(shutil.which(program) or program)

        result = run("env", f"PATH={self.root}/path", self.script)

        self.assertEqual(result.returncode, 69)
        self.assertIn("apt install hugo", result.stderr)

    def build_guide(self, markdown: str) -> str:
        self.write("docs/guide.md", f"# Guide\n\n{markdown}\n")
        result = run(self.script)
        self.assertEqual(result.returncode, 0, result.stderr)
        return self.read("html/docs/guide.html")

    def search(self, *queries: str, part: str = "manual") -> dict[str, list[str]]:
        result = run("node", Path(__file__).with_name("search.cjs"), self.out / "html", part, *queries)
        self.assertEqual(result.returncode, 0, result.stderr)
        return json.loads(result.stdout)

    def write(self, path: str, text: str) -> None:
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def read(self, path: str) -> str:
        return (self.out / path).read_text()


def run(*command: str | Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)


if __name__ == "__main__":
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    skipped = len(result.skipped)
    print(f"{result.testsRun - failed - skipped} passed, {failed} failed, {skipped} skipped")
    sys.exit(bool(failed))
