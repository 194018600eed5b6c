using System.Security.Cryptography;
using System.Text.Json;
using Membership.Bench.Builds;
using Membership.Namespaces;

namespace Membership.Bench.Failover.Systems;

/// <summary>The resources that are colocated with the virtual IP.</summary>
internal enum Group
{
    /// <summary>The virtual IP is the only resource.</summary>
    None,

    /// <summary>Three processes that start in sequence. The virtual IP starts last and stops first.</summary>
    Ordinary,

    /// <summary>The three processes and the virtual IP are all exclusive: none may ever run on two nodes at once.</summary>
    Exclusive,
}

/// <summary>Membership itself, with one of its timing profiles.</summary>
internal sealed record MembershipSystem(string Timing, Group Group = Group.None)
    : FailoverSystem($"membership-{Timing}{NameOf(Group)}", $"Membership, profile {Timing}, majority of three machines{TitleOf(Group)}", Machines: 3)
{
    private const string Address = "web-ip";

    /// <summary>Whether the cluster has two nodes that both serve the virtual IP during a partition.</summary>
    public bool IsPair { get; init; }

    /// <summary>Whether each machine has a fence device and the virtual IP is exclusive.</summary>
    public bool HasPowerDevices { get; init; }

    public override FailoverSystem? For(Setup setup) => setup switch
    {
        Setup.Pair when Group == Group.None => this with { Machines = 2, IsPair = true },
        Setup.ManyAddresses when Group == Group.None => this with { Addresses = Failure.Many },
        Setup.PowerDevices when Group == Group.None => this with { HasPowerDevices = true },
        _ => base.For(setup),
    };

    /// <summary>The name of the first resource of the group. The other resources are colocated with it.</summary>
    private string First => Group == Group.None ? Address : "one";

    /// <summary>The build to run, or null for the build of this clone.</summary>
    public BuiltCopy? Build { get; init; }

    private BuiltCopy Programs => Build ?? BuiltCopy.Now;

    public override IReadOnlyList<(string File, string Package)> Needs => [];

    /// <summary>The minimum uptime before a failure. The cluster holds down a node that repeatedly drops out within 5 s of joining (flapping), and the rounds must not trigger that.</summary>
    public override TimeSpan Rest => TimeSpan.FromSeconds(5.5);

    public override void Install(TestBed bed, Machine machine)
    {
        var nodes = bed.Machines.Select(node => $"  - {{ name: {node.Name}, id: {node.Host}, links: [\"{VirtualNetwork.Address(node.Host)}:5405\"]{(HasPowerDevices ? Fence(node) : "")} }}");
        machine.Write("/membership.yaml", $$"""
            cluster: bench
            key_file: cluster.key
            timing: {{Timing}}
            quorum: { mode: {{(IsPair ? "two-node" : "majority")}} }
            nodes:
            {{string.Join('\n', nodes)}}
            resources:
              {{Resources(bed)}}

            """);
        machine.Write("/dead", "on off\n");   // The fake fence device only reports the power state. Its "on" and "off" actions fail.
        machine.Write("/cluster.key", $"1 active {Convert.ToBase64String(SHA256.HashData("bench"u8))}\n");
    }

    public override string Boot(TestBed bed, Machine machine) =>
        $"'{Programs.Daemon}' --config '{machine.Folder}/membership.yaml' --node {machine.Name} --state-dir '{machine.Folder}/state' --socket '{machine.Folder}/api.sock' >> /var/log/membershipd.log 2>&1 &";

    /// <summary>Returns only membershipd. The keeper is a separate program that must survive the failure, because it releases the resources.</summary>
    public override IReadOnlyList<int> Daemon(Machine machine) => machine.Processes("membershipd");

    public override bool IsSettled(TestBed bed, Machine owner) => Members(owner) == Machines;

    public override void Move(TestBed bed, Machine owner) => Ask(owner, $"resource move {First} {bed.Machines[owner.Host % Machines].Name}");

    private static string NameOf(Group group) => group == Group.None ? "" : $"-{group.ToString().ToLowerInvariant()}-group";

    private static string TitleOf(Group group) => group switch
    {
        Group.None => "",
        Group.Ordinary => "; the virtual IP is colocated with three processes",
        _ => "; the virtual IP is colocated with three processes, all exclusive",
    };

    private static string Fence(Machine machine) =>
        $", fence: {{ agent: {DaemonProgram.RepositoryRoot}/tests/support/StandIns/fence_standin, cuts: power, ip: {machine.Name}, plug: 1, state_dir: {machine.Folder} }}";

    private string Resources(TestBed bed)
    {
        var address = $"- {{ name: {Address}, type: ip, address: {bed.Addresses[0]}/24";
        if (IsPair) return address + ", split: serve-both }";
        // Keep all virtual IPs on one machine. Without a preference they would be spread across the cluster.
        if (Addresses > 1) return string.Join("\n  ", bed.Addresses.Select((each, place) => $"- {{ name: {Address}-{place}, type: ip, address: {each}/24, prefer: [{string.Join(", ", bed.Machines.Select(machine => machine.Name))}] }}"));
        if (Group == Group.None) return address + (HasPowerDevices ? ", exclusive: true }" : " }");
        var isExclusive = Group == Group.Exclusive ? ", exclusive: true" : "";
        string[] programs = ["one", "two", "three"];
        var lines = programs.Select((name, place) => $"- {{ name: {name}, type: process, command: [/usr/bin/sleep, infinity]{(place == 0 ? "" : $", with: {programs[place - 1]}")}{isExclusive} }}");
        return string.Join("\n  ", [.. lines, $"{address}, with: {programs[^1]}{isExclusive} }}"]);
    }

    private int Members(Machine machine)
    {
        if (Ask(machine, "status --json") is not { Length: > 0 } answer) return 0;
        using var status = JsonDocument.Parse(answer);
        return status.RootElement.GetProperty("view").GetProperty("members").GetArrayLength();
    }

    /// <summary>Runs <c>mbr</c> on a machine and returns its output, which is empty if the daemon does not respond.</summary>
    private string Ask(Machine machine, string command) => machine.Run($"'{Programs.Cli}' {command} --socket '{machine.Folder}/api.sock'");
}
