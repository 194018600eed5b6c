using System.Security.Cryptography;
using System.Text.Json;
using Membership.Bench.Builds;
using Membership.Namespaces;

namespace Membership.Bench.Failover.Systems;

/// <summary>The resources that are colocated with the virtual IP.</summary>
internal enum ResourceGroupKind
{
    /// <summary>The virtual IP is the only resource.</summary>
    None,

    /// <summary>Three processes that start in sequence. The virtual IP starts last and stops first.</summary>
    Ordinary,

    /// <summary>The three processes and the virtual IP are all exclusive: none may ever run on two nodes at once.</summary>
    Exclusive,
}

/// <summary>Membership itself, with one of its timing profiles.</summary>
internal record MembershipSystem(string Timing, ResourceGroupKind Group = ResourceGroupKind.None)
    : FailoverSystem(
        $"membership-{Timing}{FormatNameSuffix(Group)}",
        $"Membership, profile {Timing}, majority of three machines{FormatTitleSuffix(Group)}", MachineCount: 3)
{
    private const string VirtualIpResourceName = "web-ip", WebServerResourceName = "web";

    private const string MountResource =
        $"{{ name: pages, type: mount, device: {SharedDisk.DevicePath}, at: {SharedDisk.MountPoint}, fstype: ext4 }}";

    private static readonly string HealthCheck =
        $"health: {{ http: \"{WebServer.LocalUrl}\", every: {WebServer.CheckInterval.TotalSeconds}s, "
        + $"timeout: {WebServer.CheckTimeout.TotalSeconds}s, fall: {WebServer.FailedChecksMax} }}";

    /// <summary>Whether the cluster has two nodes that both serve the virtual IP during a partition.</summary>
    public bool IsTwoNode { get; init; }

    /// <summary>Whether each machine has a fence device, and the shared disk or else the virtual IP is exclusive.</summary>
    public bool HasFenceDevices { get; init; }

    public override FailoverSystem? ForSetup(ClusterSetupKind setup) => setup switch
    {
        ClusterSetupKind.TwoNodeServeBoth when Group == ResourceGroupKind.None => this with { MachineCount = 2, IsTwoNode = true },
        ClusterSetupKind.ManyAddresses when Group == ResourceGroupKind.None =>
            this with { VirtualIpCount = FailureScenario.ManyVirtualIpsCount },
        ClusterSetupKind.AddressSet when Group == ResourceGroupKind.None => AsPairWithSet(FailureScenario.SetSize),
        ClusterSetupKind.LargeAddressSet when Group == ResourceGroupKind.None => AsPairWithSet(FailureScenario.LargeSetSize),
        ClusterSetupKind.FenceDevices when Group == ResourceGroupKind.None => this with { HasFenceDevices = true },
        ClusterSetupKind.WebServerOnEveryMachine when Group == ResourceGroupKind.None =>
            this with { WebServerRole = WebServerRole.OnEveryMachine },
        ClusterSetupKind.ManagedWebServer when Group == ResourceGroupKind.None => this with { WebServerRole = WebServerRole.Managed },
        ClusterSetupKind.SharedDisk when Group == ResourceGroupKind.None =>
            this with { WebServerRole = WebServerRole.ManagedOnSharedDisk, HasFenceDevices = true },
        _ => base.ForSetup(setup),
    };

    private bool HasAddressSet => IsTwoNode && VirtualIpCount > 1;

    /// <summary>The name of the first resource of the group. The other resources are colocated with it.</summary>
    private string FirstResourceName => Group == ResourceGroupKind.None ? VirtualIpResourceName : "one";

    /// <summary>The build to run, or null for the build of this clone.</summary>
    public BuildExecutables? Build { get; init; }

    protected BuildExecutables EffectiveBuild => Build ?? BuildExecutables.Current;

    public override IReadOnlyList<(string File, string Package)> RequiredFiles => WebServerFiles;

    /// <summary>
    /// The minimum uptime before a failure. The cluster holds down a node that repeatedly drops out within 5 s of joining (flapping), and
    /// the rounds must not trigger that.
    /// </summary>
    public override TimeSpan MinimumUptime => TimeSpan.FromSeconds(5.5);

    public override void WriteConfiguration(FailoverTestBed bed, EmulatedMachine machine)
    {
        var nodes = bed.Machines.Select(node =>
            $"  - {{ name: {node.Name}, id: {node.HostNumber}, links: "
            + $"[\"{VirtualNetwork.Address(node.HostNumber)}:5405\"]{(HasFenceDevices ? FormatFenceConfiguration(node) : "")} }}");
        machine.WriteFile("/membership.yaml", $$"""
            cluster: bench
            key_file: cluster.key
            timing: {{Timing}}
            quorum: { mode: {{(IsTwoNode ? "two-node" : "majority")}} }
            nodes:
            {{string.Join('\n', nodes)}}
            {{(VirtualIpCount == 0 ? "" : $"resources:\n  {FormatResources(bed)}")}}

            """);
        // The fake fence device only reports the power state: its "on" and "off" actions fail. With a shared disk it has to work as it
        // does for Pacemaker, which always sends "off".
        if (HasFenceDevices && WebServerRole != WebServerRole.ManagedOnSharedDisk) machine.WriteFile("/dead", "on off\n");
        machine.WriteFile("/cluster.key", $"1 active {Convert.ToBase64String(SHA256.HashData("bench"u8))}\n");
    }

    public override string GetBootScript(FailoverTestBed bed, EmulatedMachine machine) =>
        $"'{EffectiveBuild.DaemonPath}' --config '{machine.DiskDirectory}/membership.yaml' --node {machine.Name} --state-dir "
        + $"'{machine.DiskDirectory}/state' --socket '{machine.DiskDirectory}/api.sock' >> /var/log/membershipd.log 2>&1 &";

    /// <summary>
    /// Returns only membershipd. The keeper is a separate program that must survive the failure, because it releases the resources.
    /// </summary>
    public override IReadOnlyList<int> GetDaemonProcesses(EmulatedMachine machine) => machine.ListProcesses("membershipd");

    public override bool IsSettled(FailoverTestBed bed, EmulatedMachine owner) => CountViewMembers(owner) == MachineCount;

    public override void MoveVirtualIp(FailoverTestBed bed, EmulatedMachine owner) =>
        RunMbr(owner, $"resource move {FirstResourceName} {bed.Machines[owner.HostNumber % MachineCount].Name}");

    public override void ClearFailures(EmulatedMachine machine) =>
        RunMbr(machine, $"resource clear {(WebServerRole == WebServerRole.Managed ? WebServerResourceName : VirtualIpResourceName)}");

    /// <summary>Returns the configuration key or resource type that this setup needs and a build lacks, or null if there is none.</summary>
    public string? FindMissingFeature(BuildExecutables build)
    {
        if (WebServerRole == WebServerRole.None && !HasAddressSet) return null;
        var (feature, resource) = WebServerRole == WebServerRole.ManagedOnSharedDisk ? ("mount", MountResource)
            : HasAddressSet ? ("same_node_as", "{ name: a, type: ip, address: 10.98.0.100/24 }, "
                + "{ name: b, type: ip, address: 10.98.0.101/24, same_node_as: a }")
            : ("health", $"{{ name: web-ip, type: ip, address: 10.98.0.100/24, {HealthCheck} }}");
        var folder = Directory.CreateTempSubdirectory("membership-failover.").FullName;
        try
        {
            File.WriteAllText(Path.Combine(folder, "membership.yaml"), $$"""
                cluster: bench
                key_file: cluster.key
                nodes: [{ name: n1, id: 1, links: ["127.0.0.1:5405"] }]
                resources: [{{resource}}]
                """);

            // Only an error about that feature counts. The file has others, such as the missing key file.
            var (_, output, error) = ExternalCommand.Execute(build.DaemonPath, "--check-config", Path.Combine(folder, "membership.yaml"));
            return (output + error).Contains(feature, StringComparison.Ordinal) ? feature : null;
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    private MembershipSystem AsPairWithSet(int size) => this with { MachineCount = 2, IsTwoNode = true, VirtualIpCount = size };

    private static string FormatSetMember(string address, int index) =>
        $"- {{ name: {VirtualIpResourceName}{(index == 0 ? "" : $"-{index}")}, type: ip, address: {address}/24, interface: l0, "
        + $"split: serve-both{(index == 0 ? "" : $", same_node_as: {VirtualIpResourceName}")} }}";

    private static string FormatNameSuffix(ResourceGroupKind group) =>
        group == ResourceGroupKind.None ? "" : $"-{group.ToString().ToLowerInvariant()}-group";

    private static string FormatTitleSuffix(ResourceGroupKind group) => group switch
    {
        ResourceGroupKind.None => "",
        ResourceGroupKind.Ordinary => "; the virtual IP is colocated with three processes",
        _ => "; the virtual IP is colocated with three processes, all exclusive",
    };

    private static string FormatFenceConfiguration(EmulatedMachine machine) =>
        $", fence: {{ agent: {EmulatedMachine.FenceAgentPath}, cuts: power, ip: "
        + $"{machine.Name}, plug: 1, state_dir: {machine.DiskDirectory} }}";

    private string FormatResources(FailoverTestBed bed)
    {
        var address = $"- {{ name: {VirtualIpResourceName}, type: ip, address: {bed.VirtualIps[0]}/24";
        if (HasAddressSet) return string.Join("\n  ", bed.VirtualIps.Select(FormatSetMember));
        if (IsTwoNode) return address + ", split: serve-both }";
        if (WebServerRole == WebServerRole.OnEveryMachine) return $"{address}, {HealthCheck}, restarts: 0 }}";
        var server = $"- {{ name: {WebServerResourceName}, type: process, with: {VirtualIpResourceName}, "
            + $"command: [{string.Join(", ", WebServer.GetCommand(bed))}]";
        if (WebServerRole == WebServerRole.Managed) return $"{address} }}\n  {server}, {HealthCheck} }}";
        if (WebServerRole == WebServerRole.ManagedOnSharedDisk) return $"- {MountResource}\n  {address}, with: pages }}\n  {server} }}";
        // Keep all virtual IPs on one machine. Without a preference they would be spread across the cluster.
        if (VirtualIpCount > 1)
            return string.Join(
                "\n  ",
                bed.VirtualIps.Select((each, index) =>
                    $"- {{ name: {VirtualIpResourceName}-{index}, type: ip, address: {each}/24, prefer: "
                    + $"[{string.Join(", ", bed.Machines.Select(machine => machine.Name))}] }}"));
        if (Group == ResourceGroupKind.None) return address + (HasFenceDevices ? ", exclusive: true }" : " }");
        var isExclusive = Group == ResourceGroupKind.Exclusive ? ", exclusive: true" : "";
        string[] programs = ["one", "two", "three"];
        var lines = programs.Select((name, index) =>
            $"- {{ name: {name}, type: process, command: "
            + $"[/usr/bin/sleep, infinity]{(index == 0 ? "" : $", with: {programs[index - 1]}")}{isExclusive} }}");
        return string.Join("\n  ", [.. lines, $"{address}, with: {programs[^1]}{isExclusive} }}"]);
    }

    private int CountViewMembers(EmulatedMachine machine)
    {
        if (RunMbr(machine, "status --json") is not { Length: > 0 } output) return 0;
        using var status = JsonDocument.Parse(output);
        var view = status.RootElement.GetProperty("view");
        return view.ValueKind == JsonValueKind.Null ? 0 : view.GetProperty("members").GetArrayLength();
    }

    /// <summary>Runs <c>mbr</c> on a machine and returns its output, which is empty if the daemon does not respond.</summary>
    protected string RunMbr(EmulatedMachine machine, string command) =>
        machine.RunShellCommand($"'{EffectiveBuild.CliPath}' {command} --socket '{machine.DiskDirectory}/api.sock'");
}
