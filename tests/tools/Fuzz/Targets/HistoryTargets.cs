using System.Text;
using Google.Protobuf;
using Membership.Daemon.Fencing;
using Membership.Daemon.History;
using Membership.Daemon.Infrastructure;
using Membership.Failover;
using Membership.Fuzz.Engine;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Fuzz.Targets;

/// <summary>
/// Base class for fuzzing a parser that reads a file. Each instance has a temporary directory, which is removed when the process exits.
/// </summary>
internal abstract class FileParserTarget : FuzzTarget
{
    private readonly Lazy<string> _folder = new(() =>
    {
        var folder = Directory.CreateTempSubdirectory("membership-fuzz-");
        AppDomain.CurrentDomain.ProcessExit += (_, _) => folder.Delete(recursive: true);
        return folder.FullName;
    });

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["read", "refused"];

    public override bool IsText => true;

    public override bool StoresSeedsInCorpus => false;

    public override IReadOnlyList<byte[]> DictionaryTokens => JsonTokens.All;

    // A rejected line allocates an exception and its message.
    public override long GetAllocationLimit(int length) => (10_000L * length) + (1024 * 1024);

    public override int MinExecutionsPerSecond => 0;

    public override int CampaignWeight => 1;

    protected string Folder => _folder.Value;

    /// <summary>Writes a file into the temporary directory and returns its path.</summary>
    protected string WriteTemporaryFile(string name, ReadOnlySpan<byte> content)
    {
        var path = Path.Combine(Folder, name);
        File.Delete(path);   // some file systems flush a file that is truncated and rewritten
        File.WriteAllBytes(path, content);
        return path;
    }
}

/// <summary>Fuzzes the event history and fencing history files. Every line that is accepted must be serializable for a client.</summary>
internal sealed class HistoryFileTarget : FileParserTarget
{
    public override string Name => "history/events";

    public override IEnumerable<SeedInput> CreateSeedInputs() => new[]
    {
        """{"at":"2026-12-21T03:12:00+00:00","kind":"view","text":"t","about":["n1"],"reason":"r","id":"i","members":["n1","n2"]}""",
        """{"at":"2026-12-21T03:12:00+00:00","kind":"resource","text":"t","about":["db","n1"],"silent_ms":5,"owner":"n1"}""",
        """{"at":"2026-12-21T03:12:00+00:00","kind":"failure","text":"t","about":[],"loop":{"key":"k","since":"2026-12-21","count":3},"""
        + """ "change":{"whole":true,"quorate":true,"members":["n1"],"resources":{"db":{"state":"failed","is_down":true},"ip":null}}}""",
        """{"at":"2026-12-21T03:12:00+00:00","machine":"n2","by":"n1","why":"w","outcome":"o","era":1,"place":2}""",
    }.Select((line, index) => new SeedInput($"line-{index}", Encoding.UTF8.GetBytes($"{line}\n")));

    public override int Run(ReadOnlySpan<byte> input)
    {
        WriteTemporaryFile(HistoryFile.FileName, input);
        WriteTemporaryFile(FencingHistory.FileName, input);
        var fencing = new FencingHistory(Folder, node => $"{node}", FailOnDiskError, TimeProvider.System);
        fencing.Load();

        using var lines = new HistoryFile(Folder, FailOnDiskError).Open();
        var listing = HistoryQuery.ReadEvents(lines, new() { AllTransitions = true, FoldCrashLoops = true }, DateTimeOffset.UnixEpoch);
        var state = HistoryQuery.ReadState(lines, listing.Events.LastOrDefault()?.Position ?? "");
        var bytes = listing.ToByteArray().Length + state.ToByteArray().Length
            + fencing.Records.Sum(historyEvent => historyEvent.ToProto().ToByteArray().Length + 1);
        return bytes > 0 ? 0 : 1;
    }

    private static void FailOnDiskError() => throw new PropertyViolationException("invalid file content was reported as a disk error");
}

/// <summary>
/// Fuzzes the file that <c>mbr record</c> writes. Replaying it must produce a result or an error with an exit code, and never a crash.
/// </summary>
internal class ReplayFileTarget : FileParserTarget
{
    public override string Name => "history/replay";

    public override int MaxInputBytes => 8192;

    public override IEnumerable<SeedInput> CreateSeedInputs() =>
        Recordings.Select((steps, index) => new SeedInput($"recording-{index}", EncodeReplayFile(steps)));

    public override int Run(ReadOnlySpan<byte> input)
    {
        try
        {
            DecisionReplayProgram.Run(WriteTemporaryFile("decisions", input), TextWriter.Null);
            return 0;
        }
        catch (DaemonStartException)
        {
            return 1;
        }
    }

    protected static IEnumerable<IReadOnlyList<DecisionStep>> Recordings =>
        [ResourceTableHarness.CreateAfter(1).Log.Steps, ResourceTableHarness.CreateAfter(4).Log.Steps];

    protected static byte[] EncodeReplayFile(IReadOnlyList<DecisionStep> steps) =>
        DecisionLogFile.Create(new NodeId(1), steps, isTruncated: false, default, DateTimeOffset.UnixEpoch).ToBytes();
}

/// <summary>
/// Fuzzes the binary steps inside a replay file, which mutations of the base64 text seldom reach. The input has a kind byte and
/// length-prefixed bytes for each step.
/// </summary>
internal sealed class ReplayStepTarget : ReplayFileTarget
{
    public override string Name => "history/replay-steps";

    public override bool IsText => false;

    public override IReadOnlyList<byte[]> DictionaryTokens => [];

    public override IEnumerable<SeedInput> CreateSeedInputs() => Recordings.Select((steps, index) =>
    {
        var writer = new StateWriter();
        // These steps go last, because a mismatch in one ends the replay.
        foreach (var step in steps.OrderBy(step => step.Input == DecisionInput.Settled))
        {
            writer.WriteByte((byte)step.Input);
            writer.WriteBlob(step.Bytes.Span);
        }

        return new SeedInput($"recording-{index}", writer.ToArray());
    });

    public override int Run(ReadOnlySpan<byte> input)
    {
        var reader = new StateReader(input);
        List<DecisionStep> steps = [];
        while (!reader.IsComplete && !reader.HasFailed)
            steps.Add(new DecisionStep(default, (DecisionInput)reader.ReadByte(), reader.ReadBlob().ToArray(), []));
        return base.Run(EncodeReplayFile(steps));
    }
}
