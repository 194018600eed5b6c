using System.Security.Cryptography;
using Membership.Bench.Builds;
using Membership.Bench.Failover;
using Membership.Bench.Failover.Systems;
using Membership.Namespaces;

namespace Membership.Bench.Disturbances;

/// <summary>A system with its default timing, which runs the address and the services of <see cref="ServiceLog"/>.</summary>
/// <param name="Name">The name that selects the system on the command line.</param>
/// <param name="RequiredFiles">The files that it needs, each with its Debian package.</param>
internal abstract record DisturbedSystem(string Name, params (string File, string Package)[] RequiredFiles)
{
    public static IReadOnlyList<DisturbedSystem> All { get; } =
    [
        new DisturbedMembership(), new DisturbedPacemaker(), new DisturbedKeepalived(), new DisturbedKeepalivedPair(),
        new ImportedPair(new DisturbedKeepalivedPair()), new DisturbedHeartbeat(), new ImportedPair(new DisturbedHeartbeat()),
    ];

    /// <summary>Whether the system has two machines. It then runs only if it is named, and only the rows that disturb the owner.</summary>
    public virtual bool IsPair => false;

    /// <summary>Whether the system is Membership, whose harm decides the exit code.</summary>
    public virtual bool IsMembership => false;

    /// <summary>Whether the system has fencing, several links, and services that are bound to a node.</summary>
    public virtual bool IsClusterManager => true;

    /// <summary>Writes the configuration to a machine's disk, and returns its boot script.</summary>
    public abstract string Install(FailoverTestBed bed, EmulatedMachine machine, ServiceLog services);

    /// <summary>Completes the configuration once all machines are powered on.</summary>
    public virtual Task PrepareAsync(FailoverTestBed bed, ServiceLog services, CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Stops the system on a machine in order.</summary>
    public abstract void Stop(EmulatedMachine machine);

    public bool Supports(Disturbance row) => (row.Links == 1 || IsClusterManager) && (IsPair ? row.HitsOwner : !row.IsForPairs);

    protected static void RunMbr(EmulatedMachine machine, string command) =>
        machine.RunShellCommand($"'{BuildExecutables.Current.CliPath}' {command} --socket '{machine.DiskDirectory}/api.sock'");

    protected static IEnumerable<System.Net.IPAddress> ListAddresses(FailoverTestBed bed, EmulatedMachine machine) =>
        Enumerable.Range(0, bed.Network.LinkCount).Select(link => VirtualNetwork.Address(machine.HostNumber, link));
}

internal sealed record DisturbedMembership() : DisturbedSystem("membership")
{
    public override bool IsMembership => true;

    public override void Stop(EmulatedMachine machine) => RunMbr(machine, "node stop --yes");

    public override string Install(FailoverTestBed bed, EmulatedMachine machine, ServiceLog services)
    {
        var nodes = bed.Machines.Select(node =>
            $"  - {{ name: {node.Name}, id: {node.HostNumber}, links: [{string.Join(", ", ListAddresses(bed, node).Select(static each => $"\"{each}:5405\""))}], "
            + $"fence: {{ agent: {EmulatedMachine.FenceAgentPath}, cuts: power, ip: {node.Name}, plug: 1, state_dir: {node.DiskDirectory} }} }}");
        machine.WriteFile("/cluster.key", $"1 active {Convert.ToBase64String(SHA256.HashData("bench"u8))}\n");
        machine.WriteFile("/membership.yaml", $$"""
            cluster: bench
            key_file: cluster.key
            nodes:
            {{string.Join('\n', nodes)}}
            resources:
              - { name: address, type: ip, address: {{bed.VirtualIps[0]}}/24, prefer: [n1] }
              - { {{Describe(ServiceLog.Ordinary)}}, prefer: [n1], exclusive: false }
              - { {{Describe(ServiceLog.Exclusive)}}, prefer: [n1], exclusive: true }
              - { {{Describe(ServiceLog.Bystander)}}, only: [n2], exclusive: false }
            """);
        return new MembershipSystem("lan").GetBootScript(bed, machine);

        string Describe(string name) => $"name: {name}, type: process, command: [{ServiceLog.Program}, {services.Folder}, {name}]";
    }

    /// <summary>The first two nodes to start have quorum, and need not include the preferred one.</summary>
    public override async Task PrepareAsync(FailoverTestBed bed, ServiceLog services, CancellationToken cancellationToken)
    {
        var first = bed.Machines[0];
        await FailoverTestBed.WaitUntilAsync(
            "all nodes to join", TimeSpan.FromSeconds(60), () => new MembershipSystem("lan") { MachineCount = bed.Machines.Count }.IsSettled(bed, first),
            cancellationToken, FailoverTestBed.SlowPollInterval);
        foreach (var name in new[] { "address", ServiceLog.Ordinary, ServiceLog.Exclusive }) RunMbr(first, $"resource move {name} n1");
    }
}

internal sealed record DisturbedPacemaker() : DisturbedSystem("pacemaker", [.. new PacemakerSystem().RequiredFiles])
{
    public override void Stop(EmulatedMachine machine) => machine.RunShellCommand("pacemakerd --shutdown");

    public override string Install(FailoverTestBed bed, EmulatedMachine machine, ServiceLog services)
    {
        var nodes = bed.Machines.Select(node => $"node {{\nname: {node.Name}\nnodeid: {node.HostNumber}\n"
            + string.Concat(ListAddresses(bed, node).Select(static (address, link) => $"ring{link}_addr: {address}\n")) + "}");
        machine.WriteFile("/corosync.conf", $$"""
            totem {
                version: 2
                cluster_name: bench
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
            """);
        return $"{PacemakerSystem.InstallFenceAgentScript}\n{new PacemakerSystem().GetBootScript(bed, machine)}";
    }

    public override async Task PrepareAsync(FailoverTestBed bed, ServiceLog services, CancellationToken cancellationToken)
    {
        await FailoverTestBed.WaitUntilAsync(
            "all nodes to be online in Pacemaker", TimeSpan.FromSeconds(90), () => PacemakerSystem.AreAllNodesOnline(bed, bed.Machines[0]),
            cancellationToken, FailoverTestBed.SlowPollInterval);
        string[] names = [ServiceLog.Ordinary, ServiceLog.Exclusive, ServiceLog.Bystander];
        var resources = PacemakerSystem.FormatFenceDevices(bed)
            + PacemakerSystem.FormatPrimitive("address", "IPaddr2", ("ip", bed.VirtualIps[0]), ("cidr_netmask", "24"), ("nic", "l0"))
            + string.Concat(names.Select(name => PacemakerSystem.FormatPrimitive(
                name, "anything", ("binfile", ServiceLog.Program), ("cmdline_options", $"{services.Folder} {name}"))));
        var constraints = names.Append("address").Select(static name =>
            $"""<rsc_location id="{name}-home" rsc="{name}" node="{(name == ServiceLog.Bystander ? "n2" : "n1")}" score="50"/>""");
        bed.Machines[0].RunShellCommand($"""
            crm_attribute --name stonith-action --update off
            crm_attribute --type rsc_defaults --name resource-stickiness --update 100
            cibadmin --modify --allow-create --scope configuration --xml-text \
                '<configuration><resources>{resources}</resources><constraints>{string.Concat(constraints)}</constraints></configuration>'
            """);
    }
}
