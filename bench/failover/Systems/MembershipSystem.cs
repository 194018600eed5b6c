using System.Security.Cryptography;
using System.Text.Json;
using Membership.Bench.Builds;
using Membership.Namespaces;

namespace Membership.Bench.Failover.Systems;

/// <summary>What runs with the address.</summary>
internal enum Group
{
    /// <summary>Nothing.</summary>
    None,

    /// <summary>Three programs, one after the other; the address starts last and stops first.</summary>
    Ordinary,

    /// <summary>The same, and nothing of it may ever run twice.</summary>
    Exclusive,
}

/// <summary>This project's own daemon with one of its timing profiles.</summary>
internal sealed record MembershipSystem(string Timing, Group Group = Group.None)
    : FailoverSystem($"membership-{Timing}{NameOf(Group)}", $"Membership, profile {Timing}, majority of three machines{TitleOf(Group)}", Machines: 3)
{
    private const string Address = "web-ip";

    /// <summary>Two machines, both of which serve while they do not see each other.</summary>
    public bool IsPair { get; init; }

    /// <summary>Each machine has a power device, and the address is exclusive.</summary>
    public bool HasPowerDevices { get; init; }

    public override FailoverSystem? For(Setup setup) => setup switch
    {
        Setup.Pair when Group == Group.None => this with { Machines = 2, IsPair = true },
        Setup.ManyAddresses when Group == Group.None => this with { Addresses = Failure.Many },
        Setup.PowerDevices when Group == Group.None => this with { HasPowerDevices = true },
        _ => base.For(setup),
    };

    /// <summary>What the others run with.</summary>
    private string First => Group == Group.None ? Address : "one";

    /// <summary>What runs; null: the build of this clone.</summary>
    public BuiltCopy? Build { get; init; }

    private BuiltCopy Programs => Build ?? BuiltCopy.Now;

    public override IReadOnlyList<(string File, string Package)> Needs => [];

    /// <summary>A node whose memberships keep ending within 5 s is held out on purpose; the rounds of this measurement shall not look like that.</summary>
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
        machine.Write("/dead", "on off\n");   // its device only tells: nobody is switched here
        machine.Write("/cluster.key", $"1 active {Convert.ToBase64String(SHA256.HashData("bench"u8))}\n");
    }

    public override string Boot(TestBed bed, Machine machine) =>
        $"'{Programs.Daemon}' --config '{machine.Folder}/membership.yaml' --node {machine.Name} --state-dir '{machine.Folder}/state' --socket '{machine.Folder}/api.sock' >> /var/log/membershipd.log 2>&1 &";

    /// <summary>The keeper lives on: it is another program, and the one that lets go.</summary>
    public override IReadOnlyList<int> Daemon(Machine machine) => machine.Processes("membershipd");

    public override bool IsSettled(TestBed bed, Machine owner) => Members(owner) == Machines;

    public override void Move(TestBed bed, Machine owner) => Ask(owner, $"resource move {First} {bed.Machines[owner.Host % Machines].Name}");

    private static string NameOf(Group group) => group == Group.None ? "" : $"-{group.ToString().ToLowerInvariant()}-group";

    private static string TitleOf(Group group) => group switch
    {
        Group.None => "",
        Group.Ordinary => "; the address runs with three programs",
        _ => "; the address runs with three programs, all exclusive",
    };

    private static string Fence(Machine machine) =>
        $", fence: {{ agent: {DaemonProgram.RepositoryRoot}/tests/support/StandIns/fence_standin, cuts: power, ip: {machine.Name}, plug: 1, state_dir: {machine.Folder} }}";

    private string Resources(TestBed bed)
    {
        var address = $"- {{ name: {Address}, type: ip, address: {bed.Addresses[0]}/24";
        if (IsPair) return address + ", split: serve-both }";
        // All on one machine: without a preference they would be spread over all.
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

    /// <summary>Runs <c>mbr</c> on a machine; empty when its daemon does not answer.</summary>
    private string Ask(Machine machine, string command) => machine.Run($"'{Programs.Cli}' {command} --socket '{machine.Folder}/api.sock'");
}
