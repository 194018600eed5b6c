using Membership.Bench.Failover;
using Membership.Bench.Failover.Systems;
using Membership.Namespaces;

namespace Membership.Bench.Disturbances;

/// <summary>keepalived starts and stops the ordinary service from its notify scripts. It has no exclusive service.</summary>
internal record DisturbedKeepalived() : DisturbedSystem("keepalived", [.. new KeepalivedSystem(IsFast: false).RequiredFiles])
{
    public override bool IsClusterManager => false;

    public override void Stop(EmulatedMachine machine) => machine.RunShellCommand("kill $(cat /run/keepalived.pid)");

    public override string Install(FailoverTestBed bed, EmulatedMachine machine, ServiceLog services)
    {
        machine.WriteFile("/keepalived.conf", $$"""
            global_defs {
                script_user root
            }
            vrrp_instance web {
                interface l0
                virtual_router_id 51
                priority {{(machine.HostNumber == 1 ? 150 : 100 - machine.HostNumber)}}
                notify {{services.WriteControlScript()}}
                virtual_ipaddress {
                    {{bed.VirtualIps[0]}}/24
                }
            }

            """);
        return new KeepalivedSystem(IsFast: false).GetBootScript(bed, machine);
    }
}

/// <summary>keepalived on two machines.</summary>
internal sealed record DisturbedKeepalivedPair : DisturbedKeepalived, IImportable
{
    public DisturbedKeepalivedPair() => Name = "keepalived-pair";

    public override bool IsPair => true;

    public IEnumerable<string> ListImportArguments(FailoverTestBed bed) =>
    [
        .. bed.Machines.Select(static machine => $"{machine.DiskDirectory}/keepalived.conf"),
        "--nodes",
        string.Join(',', bed.Machines.Select(static machine => $"{machine.Name}={VirtualNetwork.Address(machine.HostNumber)}:5405")),
    ];
}
