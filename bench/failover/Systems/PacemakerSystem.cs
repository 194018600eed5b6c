using Membership.Namespaces;

namespace Membership.Bench.Failover.Systems;

/// <summary>Pacemaker on corosync, with fencing disabled because the test bed has no fence device for it.</summary>
internal sealed record PacemakerSystem()
    : FailoverSystem("pacemaker", "pacemaker with corosync, token 1 s, no fencing, majority of three machines", MachineCount: 3)
{
    private const string VirtualIpResourceName = "web-ip";

    private static readonly TimeSpan FirstElectionTimeout = TimeSpan.FromSeconds(60);

    public override IReadOnlyList<(string File, string Package)> RequiredFiles =>
    [
        ("/usr/sbin/corosync", "corosync"), ("/usr/sbin/pacemakerd", "pacemaker"), ("/usr/sbin/crm_resource", "pacemaker-cli-utils"),
        ("/usr/lib/ocf/resource.d/heartbeat/IPaddr2", "resource-agents"),
    ];

    public override void WriteConfiguration(FailoverTestBed bed, EmulatedMachine machine)
    {
        var nodes = bed.Machines.Select(node =>
            $"    node {{\n        name: {node.Name}\n        nodeid: {node.HostNumber}\n"
            + $"        ring0_addr: {VirtualNetwork.Address(node.HostNumber)}\n    }}");
        machine.WriteFile("/corosync.conf", $$"""
            totem {
                version: 2
                cluster_name: bench
                transport: knet
                token: 1000
            }
            nodelist {
            {{string.Join('\n', nodes)}}
            }
            quorum {
                provider: corosync_votequorum
            }
            system {
                sched_rr: no
                move_to_root_cgroup: no
            }
            logging {
                to_logfile: yes
                logfile: /var/log/corosync.log
                to_syslog: no
            }

            """);
    }

    public override string GetBootScript(FailoverTestBed bed, EmulatedMachine machine) => """
        mkdir -p /run/crm /run/resource-agents /var/log/pacemaker
        chown hacluster:haclient /run/crm
        cp "$2/corosync.conf" /etc/corosync
        corosync -f >> /var/log/corosync.out 2>&1 &
        PCMK_logfile=/var/log/pacemaker/pacemaker.log PCMK_logfacility=none pacemakerd >> /var/log/pacemaker/pacemakerd.out 2>&1 &
        """;

    public override async Task PrepareAsync(FailoverTestBed bed, CancellationToken cancellationToken)
    {
        await FailoverTestBed.WaitUntilAsync(
            "all nodes to be online in Pacemaker", FirstElectionTimeout, () => AreAllNodesOnline(bed, bed.Machines[0]), cancellationToken,
            FailoverTestBed.SlowPollInterval);
        bed.Machines[0].RunShellCommand($"""
            crm_attribute --name stonith-enabled --update false
            crm_attribute --type rsc_defaults --name resource-stickiness --update 100
            cibadmin --create --scope resources --xml-text '<primitive id="{VirtualIpResourceName}" class="ocf" provider="heartbeat" type="IPaddr2">
              <instance_attributes id="{VirtualIpResourceName}-parameters">
                <nvpair id="{VirtualIpResourceName}-address" name="ip" value="{bed.VirtualIps[0]}"/>
                <nvpair id="{VirtualIpResourceName}-mask" name="cidr_netmask" value="24"/>
                <nvpair id="{VirtualIpResourceName}-card" name="nic" value="l0"/>
              </instance_attributes>
              <operations><op id="{VirtualIpResourceName}-monitor" name="monitor" interval="10s"/></operations>
            </primitive>'
            """);
    }

    public override bool IsSettled(FailoverTestBed bed, EmulatedMachine owner) => AreAllNodesOnline(bed, owner);

    public override void MoveVirtualIp(FailoverTestBed bed, EmulatedMachine owner) =>
        owner.RunShellCommand(
            $"crm_resource --resource {VirtualIpResourceName} --move --node {bed.Machines[owner.HostNumber % MachineCount].Name}");

    public override void ClearMoveConstraint(FailoverTestBed bed, EmulatedMachine previousOwner) =>
        previousOwner.RunShellCommand($"crm_resource --resource {VirtualIpResourceName} --clear");

    private static bool AreAllNodesOnline(FailoverTestBed bed, EmulatedMachine queriedMachine) =>
        queriedMachine.RunShellCommand("crm_mon --one-shot")
            .Contains($"Online: [ {string.Join(' ', bed.Machines.Select(node => node.Name))} ]", StringComparison.Ordinal);
}
