using Membership.Bench.Failover;
using Membership.Bench.Failover.Systems;
using Membership.Namespaces;

namespace Membership.Bench.Disturbances;

/// <summary>A heartbeat pair with <c>deadtime 10</c>, whose one group is the address and the ordinary service.</summary>
internal sealed record DisturbedHeartbeat() : DisturbedSystem("heartbeat", [.. new HeartbeatSystem().RequiredFiles]), IImportable
{
    public override bool IsClusterManager => false;

    public override bool IsPair => true;

    public override void Stop(EmulatedMachine machine) => machine.RunShellCommand("/usr/libexec/heartbeat/heartbeat -k");

    public IEnumerable<string> ListImportArguments(FailoverTestBed bed) =>
    [
        bed.Machines[0].DiskDirectory,
        .. bed.Machines.SelectMany(static machine => new[] { "--address", $"{machine.Name}={VirtualNetwork.Address(machine.HostNumber)}" }),
    ];

    public override string Install(FailoverTestBed bed, EmulatedMachine machine, ServiceLog services)
    {
        var system = new HeartbeatSystem();
        system.WriteConfiguration(bed, machine);
        machine.WriteFile("/ha.cf", $"""
            logfile /var/log/ha-log
            keepalive 1
            deadtime 10
            initdead 20
            {string.Join('\n', bed.Machines.Select(static node => $"ucast l0 {VirtualNetwork.Address(node.HostNumber)}"))}
            auto_failback on
            realtime off
            node n1 n2

            """);
        machine.WriteFile("/haresources", $"n1 IPaddr2::{bed.VirtualIps[0]}/24/l0 {ServiceLog.Ordinary}\n");
        return $"{GetPreparationScript(services)}\n{system.GetBootScript(bed, machine)}";
    }

    public string GetPreparationScript(ServiceLog services) =>
        $"cp '{services.WriteControlScript()}' /etc/ha.d/resource.d/{ServiceLog.Ordinary}";
}
