using Membership.Namespaces;

namespace Membership.Bench.Failover.Systems;

/// <summary>Pacemaker on corosync, with fencing disabled because the test bed has no fence device for it.</summary>
internal sealed record PacemakerSystem() : FailoverSystem("pacemaker", "pacemaker with corosync, token 1 s, no fencing, majority of three machines", MachineCount: 3)
{
    private const string Resource = "web-ip";

    private static readonly TimeSpan FirstElectionTimeout = TimeSpan.FromSeconds(60);

    public override IReadOnlyList<(string File, string Package)> RequiredFiles =>
    [
        ("/usr/sbin/corosync", "corosync"), ("/usr/sbin/pacemakerd", "pacemaker"), ("/usr/sbin/crm_resource", "pacemaker-cli-utils"),
        ("/usr/lib/ocf/resource.d/heartbeat/IPaddr2", "resource-agents"),
    ];

    public override void Install(TestBed bed, Machine machine)
    {
        var nodes = bed.Machines.Select(node => $"    node {{\n        name: {node.Name}\n        nodeid: {node.Host}\n        ring0_addr: {VirtualNetwork.Address(node.Host)}\n    }}");
        machine.Write("/corosync.conf", $$"""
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

    public override string GetBootScript(TestBed bed, Machine machine) => """
        mkdir -p /run/crm /run/resource-agents /var/log/pacemaker
        chown hacluster:haclient /run/crm
        cp "$2/corosync.conf" /etc/corosync
        corosync -f >> /var/log/corosync.out 2>&1 &
        PCMK_logfile=/var/log/pacemaker/pacemaker.log PCMK_logfacility=none pacemakerd >> /var/log/pacemaker/pacemakerd.out 2>&1 &
        """;

    public override async Task PrepareAsync(TestBed bed, CancellationToken cancellationToken)
    {
        await TestBed.WaitUntilAsync("all nodes to be online in Pacemaker", FirstElectionTimeout, () => AreOnline(bed, bed.Machines[0]), cancellationToken, TestBed.SlowPollInterval);
        bed.Machines[0].Run($"""
            crm_attribute --name stonith-enabled --update false
            crm_attribute --type rsc_defaults --name resource-stickiness --update 100
            cibadmin --create --scope resources --xml-text '<primitive id="{Resource}" class="ocf" provider="heartbeat" type="IPaddr2">
              <instance_attributes id="{Resource}-parameters">
                <nvpair id="{Resource}-address" name="ip" value="{bed.Addresses[0]}"/>
                <nvpair id="{Resource}-mask" name="cidr_netmask" value="24"/>
                <nvpair id="{Resource}-card" name="nic" value="l0"/>
              </instance_attributes>
              <operations><op id="{Resource}-monitor" name="monitor" interval="10s"/></operations>
            </primitive>'
            """);
    }

    public override bool IsSettled(TestBed bed, Machine owner) => AreOnline(bed, owner);

    public override void Move(TestBed bed, Machine owner) =>
        owner.Run($"crm_resource --resource {Resource} --move --node {bed.Machines[owner.Host % MachineCount].Name}");

    public override void AfterMove(TestBed bed, Machine previousOwner) => previousOwner.Run($"crm_resource --resource {Resource} --clear");

    private static bool AreOnline(TestBed bed, Machine queriedMachine) =>
        queriedMachine.Run("crm_mon --one-shot").Contains($"Online: [ {string.Join(' ', bed.Machines.Select(node => node.Name))} ]", StringComparison.Ordinal);
}
