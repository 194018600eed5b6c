#!/usr/bin/env bash
# Prints the handwritten and the generated words of each part of the manual, as wc counts them: code and the bars of tables are included.
set -euo pipefail

cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../docs"
printf '%-10s %12s %10s\n' part handwritten generated
for part in README.md guide recipes migration reference internals; do
    find "$part" -name '*.md' -exec cat {} + | awk -v part="$part" '
        /^<!-- (generated|keys): / { is_generated = 1; next }
        /^<!-- end -->/ { is_generated = 0; next }
        { if (is_generated) generated += NF; else handwritten += NF }
        END { printf "%-10s %12d %10d\n", part, handwritten, generated }'
done
