using Membership.Namespaces;

namespace Membership.Bench.Failover.Systems;

/// <summary>Linux-HA heartbeat with its built-in resource manager (haresources), on two machines.</summary>
internal sealed record HeartbeatSystem()
    : FailoverSystem("heartbeat", "heartbeat, keepalive 1 s, deadtime 5 s, two machines", MachineCount: 2)
{
    public override IReadOnlyList<(string File, string Package)> RequiredFiles =>
        [("/usr/libexec/heartbeat/heartbeat", "heartbeat"), ("/usr/lib/ocf/resource.d/heartbeat/IPaddr2", "resource-agents")];

    public override void WriteConfiguration(FailoverTestBed bed, EmulatedMachine machine)
    {
        machine.WriteFile("/ha.cf", $"""
            logfile /var/log/ha-log
            keepalive 1
            deadtime 5
            initdead 10
            {string.Join('\n', bed.Machines.Select(node => $"ucast l0 {VirtualNetwork.Address(node.HostNumber)}"))}
            auto_failback off
            realtime off
            node {string.Join(' ', bed.Machines.Select(node => node.Name))}

            """);
        machine.WriteFile("/haresources", $"{bed.Machines[0].Name} IPaddr2::{bed.VirtualIps[0]}/24/l0\n");
        machine.WriteFile("/authkeys", "auth 1\n1 sha1 bench\n");
    }

    public override string GetBootScript(FailoverTestBed bed, EmulatedMachine machine) => """
        mkdir -p /run/heartbeat/ccm /run/heartbeat/dopd /run/resource-agents
        chown hacluster:haclient /run/heartbeat /run/heartbeat/ccm /run/heartbeat/dopd
        cp "$2/ha.cf" "$2/haresources" "$2/authkeys" /etc/ha.d
        /usr/libexec/heartbeat/heartbeat
        """;

    public override bool IsSettled(FailoverTestBed bed, EmulatedMachine owner) => bed.Machines.All(machine =>
        machine
            .RunShellCommand(
                $"for node in {string.Join(' ', bed.Machines.Select(node => node.Name))}; do cl_status nodestatus $node; done; "
                + $"cl_status rscstatus")
            .Split('\n', StringSplitOptions.RemoveEmptyEntries)
            is ["active", "active", not "transition"]);

    public override void MoveVirtualIp(FailoverTestBed bed, EmulatedMachine owner) =>
        owner.RunShellCommand("/usr/share/heartbeat/hb_standby all");
}
