using System.Collections;
using System.Text;
using Membership.Fuzz.Engine;
using Membership.KeeperContract;

namespace Membership.Fuzz.Targets;

/// <summary>
/// Base class for fuzzing the JSON lines between daemon and keeper. An accepted message must have no null item and no undefined enum value,
/// and must round-trip.
/// </summary>
internal abstract class KeeperLineTarget : FuzzTarget
{
    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["read", "refused"];

    public override bool IsText => true;

    // The seeds are not stored, because they change whenever a message gains an optional field.
    public override bool StoresSeedsInCorpus => false;

    public override IReadOnlyList<byte[]> DictionaryTokens => JsonTokens.All;

    // A rejected line allocates an exception and its message.
    public override long GetAllocationLimit(int length) => (10_000L * length) + (128 * 1024);

    public override int MinExecutionsPerSecond => 0;

    public override int CampaignWeight => 4;

    protected abstract IEnumerable<byte[]> Examples { get; }

    public override IEnumerable<SeedInput> CreateSeedInputs() => Examples.Select((line, index) => new SeedInput($"message-{index}", line));

    public override int Run(ReadOnlySpan<byte> input)
    {
        using var stream = new MemoryStream([.. input, (byte)'\n']);
        var lines = new LineReader(stream);
        var isRead = false;
        while (lines.ReadAsync(CancellationToken.None).AsTask().GetAwaiter().GetResult() is { } line)
        {
            if (Reencode(line.Span) is not { } written) continue;
            if (written.AsSpan().Count((byte)'\n') != 1 || Reencode(written)?.SequenceEqual(written) != true)
                throw new PropertyViolationException("an accepted message does not round-trip");
            isRead = true;
        }

        return isRead ? 0 : 1;
    }

    /// <summary>Parses a message and serializes it again. Returns null if the message is rejected.</summary>
    protected abstract byte[]? Reencode(ReadOnlySpan<byte> line);

    /// <summary>Checks a parsed value recursively for nulls and undefined enum values, and returns it.</summary>
    protected static T Validate<T>(T value)
    {
        IEnumerable<object?> parts = value switch
        {
            null => throw new PropertyViolationException("an accepted message has a null item in a collection"),
            Enum choice when !Enum.IsDefined(choice.GetType(), choice) =>
                throw new PropertyViolationException("an accepted message has an undefined enum value"),
            string or ValueType => [],
            IDictionary map => map.Values.Cast<object?>(),
            IEnumerable list => list.Cast<object?>(),
            _ => value.GetType().GetProperties().Select(property => property.GetValue(value)).OfType<object>(),
        };
        foreach (var part in parts) Validate(part);
        return value;
    }
}

/// <summary>Fuzzes the commands that the privileged keeper reads from the daemon.</summary>
internal sealed class KeeperCommandTarget : KeeperLineTarget
{
    public override string Name => "keeper/commands";

    protected override IEnumerable<byte[]> Examples => new KeeperCommand[]
    {
        new KeeperCommand.Hello("n1", "1f", "0.1.0"), new KeeperCommand.Start("db", 1, "process", """{"command":["/bin/true"]}""", 1000),
        new KeeperCommand.Stop("db", 1, 500), new KeeperCommand.Leave(), new KeeperCommand.AddScanTarget("ip", "ip", """{"a":"b"}"""),
        new KeeperCommand.Scan(1), new KeeperCommand.Announce(), new KeeperCommand.Probe(1, ["/bin/true", "a"], 1000),
        new KeeperCommand.ProbeAs(1, ["/bin/true"], 1000, "nobody", null),
        new KeeperCommand.Fence(1, "n2", FenceAction.PowerOff,
            [[new FenceDeviceSpec("fence_apc", new Dictionary<string, string> { ["plug"] = "1" }, null, 1000)]], 5),
        new KeeperCommand.ConfigureWatchdog("device", true), new KeeperCommand.SetHold("db", 1, true),
        new KeeperCommand.SetUnitGates([new ClusterUnit("db.service", true, true)], ["db.service"], ["web.service"]),
        new KeeperCommand.SetHookCondition("notify", """{"faulted":["/bin/true"]}""", HookCondition.Faulted),
        new KeeperCommand.SetRouters([new VirtualRouterSpec(RouterProtocol.Carp, 1, 9, 1000, [new("gw", "::1")], ["::2"])], ["gw"]),
    }.Select(KeeperJson.SerializeLine);

    protected override byte[]? Reencode(ReadOnlySpan<byte> line) =>
        KeeperJson.TryRead(line, out KeeperCommand? command, out _) ? KeeperJson.SerializeLine(Validate(command)) : null;
}

/// <summary>Fuzzes the events that the daemon reads from the keeper.</summary>
internal sealed class KeeperEventTarget : KeeperLineTarget
{
    public override string Name => "keeper/events";

    protected override IEnumerable<byte[]> Examples => new KeeperEvent[]
    {
        new KeeperEvent.Inventory([new RunStatus("db", 1, RunState.Running, "", false)], "0.1.0"),
        new KeeperEvent.Running("db", 1),
        new KeeperEvent.Stopped("db", 1, "exit 1", true, false), new KeeperEvent.Leaving(), new KeeperEvent.Rejected("no"),
        new KeeperEvent.ScanResult(1, ["db"], [new ScanWarning("db", "a", "b", "c")]),
        new KeeperEvent.Troubled("db", 1, Trouble.Stuck, "busy"),
        new KeeperEvent.PrerequisitesRestored("db", 1), new KeeperEvent.ProbeResult(1, true),
        new KeeperEvent.FenceResult(1, PowerStatus.Off, ""),
        new KeeperEvent.WatchdogStatus(5000, ""),
    }.Select(KeeperJson.SerializeLine);

    protected override byte[]? Reencode(ReadOnlySpan<byte> line) =>
        KeeperJson.TryRead(line, out KeeperEvent? reported, out _) ? KeeperJson.SerializeLine(Validate(reported)) : null;
}

/// <summary>A fuzzing dictionary of JSON tokens, which helps mutated inputs get past the syntax check.</summary>
internal static class JsonTokens
{
    public static IReadOnlyList<byte[]> All { get; } =
    [
        .. new[]
        {
            "null", "null,", "null\n", "[]", "{}", "[],", "{},", "true", "-1", "99", "1e99", "\"\"", "\"\",",
            "\\ud800", "\\n", "\\u0000", "9999", "0001",
        }.Select(Encoding.ASCII.GetBytes),
    ];
}
