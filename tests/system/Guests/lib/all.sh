# shellcheck shell=bash
# Everything that a suite can use.

# shellcheck source=checks.sh
source "$GUESTS/lib/checks.sh"
# shellcheck source=machines.sh
source "$GUESTS/lib/machines.sh"
# shellcheck source=cluster.sh
source "$GUESTS/lib/cluster.sh"
# shellcheck source=shared-disk.sh
source "$GUESTS/lib/shared-disk.sh"
# shellcheck source=drbd.sh
source "$GUESTS/lib/drbd.sh"
# shellcheck source=dlm.sh
source "$GUESTS/lib/dlm.sh"
