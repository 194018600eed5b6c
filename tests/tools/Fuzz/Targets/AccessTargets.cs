using System.Text;
using Google.Protobuf;
using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.Daemon.Witness;
using Membership.Fuzz.Engine;
using Membership.Grpc.Unix;
using Membership.V1;
using Membership.Witness;

namespace Membership.Fuzz.Targets;

/// <summary>Classifies the error messages of parsers that report a rejection as text.</summary>
internal static class ErrorMessageClassifier
{
    /// <summary>
    /// Returns the index of the first known fragment that an error message contains. An unknown message fails the execution, so each new
    /// message must be added to the target's list.
    /// </summary>
    public static int FindFragmentIndex(string[] knownFragments, string message)
    {
        var index = Array.FindIndex(knownFragments, fragment => message.Contains(fragment, StringComparison.Ordinal));
        return index >= 0 ? index : throw new PropertyViolationException($"the error message matches no expected outcome: {message}");
    }
}

/// <summary>Fuzzes the hello message, the first message that a node sends to a witness.</summary>
internal sealed class WitnessHelloTarget : FuzzTarget
{
    private static readonly string[] ErrorFragments =
        [
            "the cluster name is", "the node name is", "is not between 1 and 65535", "the digest is", "unknown algorithm ",
            "unknown tie-breaker ", "the tie-breaker's node list", "the lease of", "the failure detection time of",
        ];

    public override string Name => "witness/hello";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } =
        [
            "taken", "no message", "cluster", "node name", "node", "digest", "method", "tie-breaker", "tie-breaker's nodes", "lease",
            "failure detection time",
        ];

    // Allows for Google.Protobuf's reader and for the error message.
    public override long GetAllocationLimit(int length) => (200L * length) + (16 * 1024);

    public override int MinExecutionsPerSecond => 10_000;

    public override int CampaignWeight => 4;

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return CreateSeed("good", _ => { });
        yield return CreateSeed("list", hello => hello.TieNodes.AddRange([1, 2, 3]));
        yield return CreateSeed("cluster", hello => hello.Cluster = "../etc");
        yield return CreateSeed("node-name", hello => hello.NodeName = "");
        yield return CreateSeed("node", hello => hello.Node = 70000);
        yield return CreateSeed("digest", hello => hello.ConfigDigest = "none");
        yield return CreateSeed("method", hello => hello.Method = (WitnessMethod)9);
        yield return CreateSeed("tie", hello => hello.Tie = (WitnessTie)9);
        yield return CreateSeed("tie-nodes", hello => hello.TieNodes.Add(0));
        yield return CreateSeed("lease", hello => hello.LeaseMs = 1);
        yield return CreateSeed("settle", hello => hello.SettleMs = 0);
        yield return new SeedInput("no-message", [0xff]);
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        var bytes = input.ToArray();
        if (ProtobufParsing.Read(WitnessHello.Parser, bytes) is not { } message) return 1;
        if (WitnessCodec.FromProto(message, out var error) is not null) return 0;
        return 2 + ErrorMessageClassifier.FindFragmentIndex(ErrorFragments, error);
    }

    internal static WitnessHello CreateValidHello() => new()
    {
        Cluster = "web",
        NodeName = "n1",
        Node = 1,
        Boot = 11,
        ConfigDigest = "0123456789abcdef",
        Method = WitnessMethod.Ffsplit,
        Tie = WitnessTie.Lowest,
        Votes = 1,
        LeaseMs = 5000,
        SettleMs = 1000,
    };

    private static SeedInput CreateSeed(string name, Action<WitnessHello> change)
    {
        var hello = CreateValidHello();
        change(hello);
        return new SeedInput(name, hello.ToByteArray());
    }
}

/// <summary>Fuzzes the report in which a node describes its view to a witness.</summary>
internal sealed class WitnessReportTarget : FuzzTarget
{
    private static readonly string[] ErrorFragments =
    [
        "the report number is 0", "has no valid ring id", "unknown heuristics", "the member count", "not valid node ids in ascending order",
        "does not contain the reporting node", "representative",
    ];

    // Not null: this hello is valid.
    private readonly WitnessSessionHello _senderHello = WitnessCodec.FromProto(WitnessHelloTarget.CreateValidHello(), out _)!;

    public override string Name => "witness/report";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } =
        ["taken", "no message", "number", "ring", "heuristics", "number of members", "members", "without itself", "representative"];

    public override long GetAllocationLimit(int length) => (200L * length) + (16 * 1024);

    public override int MinExecutionsPerSecond => 10_000;

    public override int CampaignWeight => 4;

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return CreateSeed("good", _ => { });
        yield return CreateSeed("number", report => report.Number = 0);
        yield return CreateSeed("ring", report => report.Ring = null);
        yield return CreateSeed("heuristics", report => report.Heuristics = (Heuristics)9);
        yield return CreateSeed("members", report => report.Members.Clear());
        yield return CreateSeed("order", report => report.Members.Add(report.Members[0].Clone()));
        yield return CreateSeed("without-itself", report => report.Members.RemoveAt(0));
        yield return CreateSeed("representative", report => report.Ring.Representative = 9);
        yield return new SeedInput("no-message", [0xff]);
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        var bytes = input.ToArray();
        if (ProtobufParsing.Read(WitnessReport.Parser, bytes) is not { } message) return 1;
        if (WitnessCodec.FromProto(message, _senderHello, out var error) is not null) return 0;
        return 2 + ErrorMessageClassifier.FindFragmentIndex(ErrorFragments, error);
    }

    private static SeedInput CreateSeed(string name, Action<WitnessReport> change)
    {
        var report = new WitnessReport
        {
            Number = 1,
            Ring = new WitnessRing { Representative = 1, Sequence = 4, Incarnation = 11 },
            Heuristics = Heuristics.None,
            TotalVotes = 3,
            PrimaryEpoch = 2,
        };
        report.Members.Add(new WitnessMember { Node = 1, Boot = 11, Votes = 1 });
        report.Members.Add(new WitnessMember { Node = 2, Boot = 22, Votes = 1 });
        change(report);
        return new SeedInput(name, report.ToByteArray());
    }
}

/// <summary>
/// Fuzzes the entries of <c>api.roles</c> and the resolution of callers' roles. Each input line is an entry, and the first lines also serve
/// as the names in a client certificate.
/// </summary>
internal sealed class RoleTarget : FuzzTarget
{
    private static readonly LocalAccounts Accounts =
        new(["root:x:0:0:root:/:/bin/sh", "alice:x:1000:1000::/:/bin/sh"], ["root:x:0:", "ops:x:50:alice"]);

    public override string Name => "access/roles";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } =
        ["no entry", "nobody", "a certificate has a role", "a process has a role"];

    public override bool IsText => true;

    public override int MaxInputBytes => 400;

    // Allows for a string per line and name, an object per entry and a message per access decision.
    public override long GetAllocationLimit(int length) => (40L * length) + (32 * 1024);

    public override IReadOnlyList<byte[]> DictionaryTokens { get; } =
    [
        .. new[] { "user:", "group:", "cert:", "others", "*", "alice", "ops", "1000", "50", "\n", "spiffe://web/a", ":" }
            .Select(Encoding.ASCII.GetBytes),
    ];

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return YamlFuzzing.TextSeed("user", "user:alice\ngroup:ops\n");
        yield return YamlFuzzing.TextSeed("certificate", "cert:spiffe://web/a\n");
        yield return YamlFuzzing.TextSeed("any-certificate", "cert:*\n");
        yield return YamlFuzzing.TextSeed("others", "others\n");
        yield return YamlFuzzing.TextSeed("unknown-user", "user:nobody-here\n");
        yield return YamlFuzzing.TextSeed("no-entry", "alice\n");
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        string[] lines = Encoding.UTF8.GetString(input).Split('\n');
        List<RoleGrant> grants =
        [
            .. lines.Select((line, i) => RoleGrant.Parse(RoleText.Grantable[i % RoleText.Grantable.Count], line, $"api.roles[{i}]"))
                .OfType<RoleGrant>(),
        ];
        if (grants.Count == 0) return 0;
        var assignments = new RoleAssignments(grants, Accounts, 990);
        if (assignments.ResolveRole(new ApiCaller.Anonymous()).Role != Role.Unspecified)
            throw new PropertyViolationException("an anonymous caller was granted a role");
        var process = assignments.ResolveRole(new ApiCaller.Process(new UnixPeer(1, 1000, 1000), [50]));
        var certificate = assignments.ResolveRole(new ApiCaller.Certificate([.. lines.Take(3), "spiffe://web/a"]));
        if (process.Role != Role.Unspecified
            && !grants.Exists(grant => grant.Role == process.Role && grant.Kind != GranteeKind.Certificate))
            throw new PropertyViolationException("a process was given a role that no entry grants");
        return process.Role != Role.Unspecified ? 3 : certificate.Role != Role.Unspecified ? 2 : 1;
    }
}
