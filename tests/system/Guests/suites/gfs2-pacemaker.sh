# shellcheck shell=bash
# shellcheck disable=SC2154  # cluster.sh sets nodes and configuration
# shellcheck disable=SC2034  # run-suite.sh reads "tests"
# GFS2 as it is usually run: Pacemaker starts dlm_controld, mounts the file system and fences. The bridge stands in for corosync.
# The cluster has two links, of which dlm must be told only one.

tests=(
    pacemaker_mounts_the_file_system_on_both_nodes
    journal_is_recovered_after_a_power_loss
    restart_of_the_daemon_unmounts_first
)

disk=/dev/disk/by-id/virtio-shared

set_up() {
    create_guests n1 n2
    configure_cluster
    put "$nodes" "$configuration" <<YAML
cluster: guests
key_file: cluster.key
timing: wan
quorum: { mode: two-node }
nodes:
  - { name: n1, id: 1, links: ["10.0.0.1:5405", "10.0.1.1:5405"] }
  - { name: n2, id: 2, links: ["10.0.0.2:5405", "10.0.1.2:5405"] }
YAML
    put "$nodes" /etc/systemd/system/counter.service <<<$'[Service]\nExecStart=/usr/local/sbin/count-under-lock /srv/data/count'
    on_each "$nodes" 'mkdir /srv/data; ln -s /usr/local/sbin/fence_guest /usr/sbin/; sync; systemctl start pacemaker'
}

after_each_test() { expect_no_unexpected_error; }

# attributes KIND ID NAME=VALUE...
attributes() {
    local pair
    echo "<$1 id='$2-$1'>"
    for pair in "${@:3}"; do echo "<nvpair id='$2-${pair%%=*}' name='${pair%%=*}' value='${pair#*=}'/>"; done
    echo "</$1>"
}

# clone ID PROVIDER AGENT NAME=VALUE...
clone() {
    echo "<clone id='$1-clone'>$(attributes meta_attributes "$1-clone" interleave=true)"
    echo "<primitive id='$1' class='ocf' provider='$2' type='$3'>$(attributes instance_attributes "$1" "${@:4}")</primitive></clone>"
}

pacemaker_mounts_the_file_system_on_both_nodes() {
    on n1 "mkfs.gfs2 -O -p lock_dlm -t guests:data -j 2 -J 8 $disk"
    put n1 /run/cib.xml <<XML
<configuration>
<crm_config>$(attributes cluster_property_set options no-quorum-policy=freeze stonith-action=off)</crm_config>
<resources>
<primitive id="switch" class="stonith" type="fence_guest">$(attributes instance_attributes switch 'pcmk_host_list=n1 n2')</primitive>
$(clone dlm pacemaker controld)
$(clone data heartbeat Filesystem "device=$disk" directory=/srv/data fstype=gfs2 options=noatime)
</resources>
<constraints>
<rsc_order id="order" first="dlm-clone" then="data-clone"/>
<rsc_colocation id="together" rsc="data-clone" with-rsc="dlm-clone" score="INFINITY"/>
</constraints>
<op_defaults>$(attributes meta_attributes operations timeout=3min)</op_defaults>
</configuration>
XML
    await "Pacemaker has both nodes" on n1 "crm_mon -1 | grep -F 'Online: [ n1 n2 ]'"
    on n1 'cibadmin --modify --xml-file /run/cib.xml'
    count_when_mounted n1 n2
    expect_complete_count
    expect_fenced 0
}

journal_is_recovered_after_a_power_loss() {
    local mark
    mark=$(event_mark)
    power_off n2
    await "n1 has recovered the journal" has_event "$mark" 'n1 kernel .*jid=[01]: Done'
    expect_equal "the first of fencing and journal recovery" switch \
        "$(awk -v mark="$mark" 'NR > mark && /switch off n2|jid=[01]: / { print $2; exit }' "$LAB/events")"
    await_counting n1
    power_on n2
    await_boot n2
    on n2 'systemctl start pacemaker'
    count_when_mounted n2
    expect_complete_count
    expect_fenced "$mark" n2
}

restart_of_the_daemon_unmounts_first() {
    local mark
    mark=$(event_mark)
    on n2 'systemctl stop counter; systemctl restart membershipd'
    count_when_mounted n2
    await_counting n1
    expect_complete_count
    expect_fenced "$mark"
}

count_when_mounted() {
    local node
    for node; do
        await "$node has mounted the file system" on "$node" 'mountpoint -q /srv/data'
        on "$node" 'systemctl start counter'
    done
    await_counting "$@"
}
