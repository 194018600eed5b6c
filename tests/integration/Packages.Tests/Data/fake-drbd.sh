#!/usr/bin/env bash
# Prepares the DRBD stand-in for one node. Put DIRECTORY first in the PATH of the node's daemon. Existing metadata is kept.
#   fake-drbd.sh REPOSITORY DIRECTORY KEEPER_DIRECTORY
set -euo pipefail
repository=$1 directory=$2 handler="$1/src/Failover/Keeper/Drbd/drbd-fence-peer $3"
mkdir -p "$directory"
cd "$directory"
for program in drbdadm drbdsetup drbdmeta; do
    cat >"$program" <<END
#!/bin/sh
exec /usr/bin/python3 -S '$repository/tests/support/StandIns/drbd_standin' '$directory' $program "\$@"
END
    chmod +x "$program"
done
echo "$handler" >handler
echo UpToDate >disk
[[ -e metadata ]] || od -An -N8 -tx8 /dev/urandom | tr -d ' ' >metadata
cat >dump.xml <<END
<config file="/etc/drbd.conf">
    <common>
        <section name="disk"><option name="fencing" value="resource-and-stonith"/></section>
        <section name="handlers"><option name="fence-peer" value="$handler"/></section>
    </common>
    <resource name="r0">
        <host name="$(uname -n | cut -d. -f1) $(uname -n)">
            <volume vnr="0"><device minor="0">/dev/drbd0</device><disk>/dev/local/web</disk><meta-disk>internal</meta-disk></volume>
        </host>
        <host name="peer"/>
    </resource>
</config>
END
