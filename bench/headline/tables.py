"""Tables that compare Membership with its peers, and their Markdown form."""

from dataclasses import dataclass, field
from statistics import median


@dataclass(frozen=True)
class Row:
    title: str
    samples: dict[str, list[float]]
    """The results of the rounds, by column. A system that was not measured is absent."""

    is_more_better: bool = False
    lower_bounds: set[str] = field(default_factory=set)
    """The columns in which the observation ended before the measured state did."""

    def get_median(self, column: str) -> float:
        return median(self.samples[column])

    def find_best(self, columns: list[str]) -> float | None:
        medians = [self.get_median(column) for column in columns if column in self.samples]
        return (max if self.is_more_better else min)(medians, default=None)

    def format_median(self, column: str) -> str:
        return ("> " if column in self.lower_bounds else "") + format_number(self.get_median(column))


@dataclass(frozen=True)
class Table:
    ours: list[str]
    peers: list[str]
    rows: list[Row]

    def list_ours(self, row: int) -> str:
        return self._list(self.ours, self.rows[row]) if len(self.ours) > 1 else self.rows[row].format_median(self.ours[0])

    def list_peers(self, row: int) -> str:
        return self._list(self.peers, self.rows[row])

    @staticmethod
    def _list(columns: list[str], row: Row) -> str:
        measured = [column for column in columns if column in row.samples]
        return "; ".join(f"{column.removeprefix('Membership, ')}: {row.format_median(column)}" for column in measured)


def format_number(value: float) -> str:
    """Rounds to three significant digits, and to at most two decimals."""
    if value == 0:
        return "0"
    return f"{float(f'{value:.3g}'):,.0f}" if value >= 100 else f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def format_markdown(table: Table) -> str:
    """The best result of a row is bold. The ratio is Membership's best result divided by the best result of a peer."""
    columns = table.ours + table.peers
    lines = []
    for row in table.rows:
        ours, theirs = row.find_best(table.ours), row.find_best(table.peers)
        ratio = _format_ratio(ours / theirs) if ours is not None and theirs else ""
        best = row.find_best(columns) if theirs is not None else None
        lines.append([row.title, *(_format_cell(row, column, best) for column in columns), ratio])
    return format_cells(["", *columns, "Ratio"], lines)


def format_cells(headings: list[str], rows: list[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(cells)} |" for cells in [headings, ["---"] * len(headings), *rows])


def _format_ratio(ratio: float) -> str:
    return f"{ratio:.1g}" if ratio < 0.01 else format_number(ratio)


def _format_cell(row: Row, column: str, best: float | None) -> str:
    if column not in row.samples:
        return ""
    text = row.format_median(column)
    if best is not None and text == format_number(best):
        text = f"**{text}**"
    low, high = format_number(min(row.samples[column])), format_number(max(row.samples[column]))
    return text if low == high else f"{text} ({low}-{high})"
