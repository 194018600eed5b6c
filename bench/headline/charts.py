"""Draws one row of a table as a bar chart in SVG."""

from html import escape

from tables import Table

WIDTH, BARS_LEFT, BARS_WIDTH, TOP, LINE_HEIGHT = 760, 220, 450, 48, 30
OUR_COLOUR, PEER_COLOUR = "#0969da", "#8c959f"


def draw_chart(title: str, table: Table, row_index: int) -> str:
    row = table.rows[row_index]
    columns = [column for column in table.ours + table.peers if column in row.samples]
    longest = max(map(row.get_median, columns))
    height = TOP + LINE_HEIGHT * len(columns) + 10
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}" role="img"',
        '     font-family="Helvetica, Arial, sans-serif" font-size="15" fill="#1f2328">',
        f"  <title>{escape(title)}</title>",
        f'  <rect x="0.5" y="0.5" width="{WIDTH - 1}" height="{height - 1}" rx="8" fill="#ffffff" stroke="#d0d7de"/>',
        f'  <text x="20" y="30" font-weight="bold">{escape(title)}</text>',
    ]
    for index, column in enumerate(columns):
        top, length = TOP + LINE_HEIGHT * index, round(BARS_WIDTH * row.get_median(column) / longest)
        colour = OUR_COLOUR if column in table.ours else PEER_COLOUR
        lines += [
            f'  <text x="{BARS_LEFT - 10}" y="{top + 15}" text-anchor="end">{escape(column)}</text>',
            f'  <rect x="{BARS_LEFT}" y="{top}" width="{length}" height="20" fill="{colour}"/>',
            f'  <text x="{BARS_LEFT + length + 8}" y="{top + 15}">{escape(row.format_median(column))}</text>',
        ]
    return "\n".join([*lines, "</svg>\n"])
