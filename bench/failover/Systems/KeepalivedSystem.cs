namespace Membership.Bench.Failover.Systems;

/// <summary>
/// keepalived, with the first machine preferred and automatic failback. With several virtual IPs, the advertisements list only the first,
/// as the keepalived manual advises.
/// </summary>
/// <param name="IsFast">Whether to use VRRPv3 with an advertisement every 0.1 s, instead of VRRPv2 with one every second.</param>
internal sealed record KeepalivedSystem(bool IsFast)
    : FailoverSystem(
        IsFast ? "keepalived-fast" : "keepalived",
        IsFast
            ? "keepalived, VRRPv3, adverts every 0.1 s, two machines"
            : "keepalived, VRRPv2, adverts every second (default), two machines", MachineCount: 2)
{
    private const string Curl = "/usr/bin/curl";

    private static readonly (string File, string Package) Keepalived = ("/usr/sbin/keepalived", "keepalived");

    public override IReadOnlyList<(string File, string Package)> RequiredFiles =>
        HasTrackScript ? [Keepalived, WebServer.RequiredFile, (Curl, "curl")] : [Keepalived];

    private bool HasTrackScript => WebServerRole != WebServerRole.None;

    /// <summary>The same check as in Membership. It has no weight, so a failure makes keepalived release the address at once.</summary>
    private static string TrackScript => $$"""
        vrrp_script web {
            script "{{Curl}} -fs -o /dev/null {{WebServer.LocalUrl}}"
            interval {{WebServer.CheckInterval.TotalSeconds}}
            timeout {{WebServer.CheckTimeout.TotalSeconds}}
            fall {{WebServer.FailedChecksMax}}
            user root
        }
        """;

    public override FailoverSystem? ForSetup(ClusterSetupKind setup) => setup switch
    {
        ClusterSetupKind.ManyAddresses => this with { VirtualIpCount = FailureScenario.ManyVirtualIpsCount },
        ClusterSetupKind.AddressSet => this with { VirtualIpCount = FailureScenario.SetSize },
        ClusterSetupKind.LargeAddressSet or ClusterSetupKind.LargeAddressSetWithFailback =>
            this with { VirtualIpCount = FailureScenario.LargeSetSize },
        ClusterSetupKind.WebServerOnEveryMachine => this with { WebServerRole = WebServerRole.OnEveryMachine },
        ClusterSetupKind.TwoNodeServeBoth => this,
        _ => base.ForSetup(setup),
    };

    public override void WriteConfiguration(FailoverTestBed bed, EmulatedMachine machine) => machine.WriteFile("/keepalived.conf", $$"""
        global_defs {
            router_id {{machine.Name}}
            vrrp_version {{(IsFast ? 3 : 2)}}
        }
        {{(HasTrackScript ? TrackScript : "")}}
        vrrp_instance web {
            state {{(machine.HostNumber == 1 ? "MASTER" : "BACKUP")}}
            interface l0
            virtual_router_id 51
            priority {{(machine.HostNumber == 1 ? 150 : 100)}}
            advert_int {{(IsFast ? "0.1" : "1")}}
            {{(HasTrackScript ? "track_script {\n        web\n    }" : "")}}
            virtual_ipaddress {
                {{bed.VirtualIps[0]}}/24
            }
            virtual_ipaddress_excluded {
                {{string.Join("\n        ", bed.VirtualIps.Skip(1).Select(address => $"{address}/24"))}}
            }
        }

        """);

    public override string GetBootScript(FailoverTestBed bed, EmulatedMachine machine) =>
        $"keepalived --vrrp --dont-fork --log-console --use-file '{machine.DiskDirectory}/keepalived.conf' >> "
        + $"/var/log/keepalived.log 2>&1 &";

    public override bool IsSettled(FailoverTestBed bed, EmulatedMachine owner) =>
        owner.HostNumber == 1 && bed.Machines.All(machine => GetDaemonProcesses(machine).Count > 0);

    public override void MoveVirtualIp(FailoverTestBed bed, EmulatedMachine owner) => Stop(owner);
}
