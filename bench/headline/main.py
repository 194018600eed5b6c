"""Runs the benchmarks that have no result yet, and then writes all results into the manual. run.sh prepares the programs and the peers."""

import re
import sys
from pathlib import Path

import sections
from charts import draw_chart
from measurement import BENCHMARKS, RESULTS, describe_run, measure
from tables import Table, format_cells, format_markdown

PERFORMANCE_PAGE = Path("docs/reference/performance.md")
README = Path("README.md")
IMAGES = Path("docs/images")


def replace_blocks(page: Path, blocks: dict[str, str]) -> None:
    """Replaces the text between the comments "measured: NAME" and "end"."""
    text = page.read_text()
    for name, block in blocks.items():
        marked = re.search(rf"<!-- measured: {name} -->\n(.*?)<!-- end -->", text, re.DOTALL)
        if marked is None:
            raise ValueError(f"{page} has no block 'measured: {name}'")
        text = f"{text[: marked.start(1)]}\n{block}\n\n{text[marked.end(1) :]}"
    page.write_text(text)


def summarize(tables: dict[str, Table]) -> str:
    """Returns the README's table."""
    headlines = [
        ("Virtual IP downtime after a power loss, s", tables["failover"], 0),
        ("Time with two owners of the IP when the daemon freezes for 6 s, s", tables["failover"], 2),
        ("Downtime of 500 virtual IPs in a planned move, s", tables["large-set"], 1),
        ("Downtime of 500 virtual IPs in a failback, s", tables["large-set"], 2),
        ("Exclusion of a frozen node from a cluster of 32, s", tables["size"], -1),
        ("Locks acquired and released per second, one client", tables["locks"], 0),
        ("Ordered 1 KiB messages per second, one sender", tables["messaging"], 1),
        ("Pipelined writes per second to three replicas", tables["state"], 0),
        ("A read of the ASP.NET cache with three instances, µs", tables["aspnet"], 0),
        ("A lone write to that cache, µs", tables["aspnet"], 2),
    ]
    rows = [[title, table.list_ours(row), table.list_peers(row)] for title, table, row in headlines]
    return format_cells(["Measurement", "Membership", "Others"], rows)


def write_manual() -> None:
    tables = sections.read_tables()
    blocks = {name: format_markdown(table) for name, table in tables.items()}
    replace_blocks(PERFORMANCE_PAGE, {"run": describe_run(), "disturbances": sections.format_disturbances(), **blocks})
    replace_blocks(README, {"headline": summarize(tables)})
    for name, row, title in [
        ("messaging", 1, "Ordered 1 KiB messages per second, one sender (more is better)"),
        ("locks", 0, "Locks acquired and released per second, one client (more is better)"),
        ("failover", 0, "Seconds until a virtual IP answers after a power loss (less is better)"),
    ]:
        (IMAGES / f"performance-{name}.svg").write_text(draw_chart(title, tables[name], row))


def main() -> int:
    failed = [name for name in BENCHMARKS if not measure(name)]
    if failed:
        print(f"The manual is unchanged, because these failed: {', '.join(failed)}. Their logs are in {RESULTS}.", file=sys.stderr)
        print("To repeat them, run: bench/headline/run.sh --resume", file=sys.stderr)
        return 1
    write_manual()
    print(f"wrote {PERFORMANCE_PAGE}, its charts and {README}; the results of all rounds are in {RESULTS}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
