using System.Text.Json;
using Membership.Daemon.Resources;
using Membership.Failover;
using Membership.Links;
using Membership.Replication;

namespace Membership.Daemon.Fencing;

/// <summary>Records in the state directory which nodes were fenced, by which node and why.</summary>
/// <remarks>
/// The records derive from the replicated state, so all nodes have the same history. A node that was absent has only what it learned when
/// it rejoined.
/// </remarks>
/// <param name="directory">The state directory.</param>
/// <param name="nameOf">Returns the name of a node.</param>
/// <param name="withNames">Replaces node ids in a message with node names.</param>
/// <param name="onDiskError">Called when a read or write of the file fails.</param>
/// <param name="time">The clock for timestamps.</param>
internal sealed class FencingHistory(
    string directory, Func<NodeId, string> nameOf, Func<string, string> withNames, Action onDiskError, TimeProvider time)
{
    /// <summary>The name of the history file in the state directory.</summary>
    public const string FileName = "fencing-history";

    /// <summary>The maximum number of records. The oldest are dropped first.</summary>
    public const int RecordsMax = 256;

    /// <summary>The maximum file size in bytes. A larger file was not written by this class and is ignored.</summary>
    private const int FileBytesMax = 4 * 1024 * 1024;

    /// <summary>How long the replicated state retains a fencing operation.</summary>
    private static readonly TimeSpan ReplicatedStateRetention = TimeSpan.FromHours(1);

    private List<FencingRecord> _records = [];   // copy-on-write: a published list is never modified

    /// <summary>The recorded fencing operations, oldest first.</summary>
    public IReadOnlyList<FencingRecord> Records => Volatile.Read(ref _records);

    private string Path => System.IO.Path.Combine(directory, FileName);

    /// <summary>Loads the records that an earlier daemon run wrote. Invalid lines are skipped.</summary>
    public void Load()
    {
        try
        {
            if (new FileInfo(Path) is { Exists: true, Length: <= FileBytesMax })
                Volatile.Write(ref _records, [.. File.ReadLines(Path).Select(Parse).OfType<FencingRecord>().TakeLast(RecordsMax)]);
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            onDiskError();
        }
    }

    /// <summary>Updates the history from each new resource state until cancelled.</summary>
    public Task RunAsync(ResourceHistory states, CancellationToken cancellationToken) => states.FollowAsync(Update, cancellationToken);

    /// <summary>Records fencing operations that have started, and the outcomes of those that have finished.</summary>
    public void Update(FailoverState state)
    {
        if (!state.IsPrimary) return;
        var events = Records.ToList();
        foreach (var machine in state.Fencing)
        {
            foreach (var position in machine.RecentAttempts.Where(position => !events.Exists(record => record.IsAtLogPosition(position))))
                events.Add(CreateRecord(machine, position, "", "", DescribeOutcome(machine, position)));
            if (machine.Executor is { } executor && !events.Exists(record => record.IsAtLogPosition(machine.DecidedAt)))
                events.Add(CreateRecord(machine, machine.DecidedAt, nameOf(executor), withNames(DescribeReason(state, machine)), ""));
        }

        for (var index = 0; index < events.Count; index++)
        {
            if (events[index] is { Outcome: "" } pending
                && !state.Fencing.Any(machine => machine.Executor is not null && pending.IsAtLogPosition(machine.DecidedAt)))
                events[index] = pending with { Outcome = DescribeOutcome(state, pending) };
        }

        if (events.Count == Records.Count && events.SequenceEqual(Records)) return;
        Volatile.Write(ref _records, [.. events.TakeLast(RecordsMax)]);
        Save();
    }

    private FencingRecord CreateRecord(
        NodeFencingState machine, LogPosition position, string executorName, string reason, string outcome) =>
        new(time.GetUtcNow(), nameOf(machine.Node), executorName, reason, outcome, position.Era, position.Step);

    /// <summary>
    /// Returns the outcome of a fencing operation. The replicated state has an outcome only for each node's latest operation.
    /// </summary>
    private string DescribeOutcome(NodeFencingState machine, LogPosition position) =>
        machine.RecentAttempts[^1] == position && machine.Outcome.Length > 0
            ? withNames(machine.Outcome)
            : "this node did not receive the result";

    private string DescribeOutcome(FailoverState state, FencingRecord pending)
    {
        foreach (var machine in state.Fencing)
        {
            if (machine.RecentAttempts.Where(pending.IsAtLogPosition).Cast<LogPosition?>().FirstOrDefault() is { } position)
                return DescribeOutcome(machine, position);
        }

        return time.GetUtcNow() - pending.At < ReplicatedStateRetention
            ? "cancelled: the node rejoined first, or fencing was no longer required"
            : "this node did not receive the result";
    }

    /// <summary>Describes why a node had to be fenced, based on the state at the time of the decision.</summary>
    private static string DescribeReason(FailoverState state, NodeFencingState machine)
    {
        if (machine.IsWantedOff) return "requested by an operator";
        var stuck = state.Resources.Where(resource => resource.Owner == machine.Node && resource.State == ResourceState.Stopping)
            .Select(static resource => resource.Spec.Name)
            .ToList();
        if (stuck.Count > 0) return $"{NameListFormatter.Join(stuck)} failed to stop on the node";
        var waiting = state.Resources.Where(resource => resource.LostWith == machine.Node && resource.Spec.Exclusive)
            .Select(static resource => resource.Spec.Name)
            .ToList();
        return waiting.Count > 0
            ? $"the node was missing, and {NameListFormatter.Join(waiting)} could not start elsewhere until it was fenced"
            : "the node was missing and may have held something that another node was waiting for";
    }

    private static FencingRecord? Parse(string line)
    {
        try
        {
            return JsonSerializer.Deserialize(line, FencingRecordJson.Default.FencingRecord);
        }
        catch (JsonException)
        {
            return null;   // the line was truncated by a full disk or edited by hand
        }
    }

    private void Save()
    {
        try
        {
            File.Delete($"{Path}.new");
            using (var file = new StreamWriter(new FileStream(
                $"{Path}.new",
                new FileStreamOptions
                {
                    Mode = FileMode.CreateNew,
                    Access = FileAccess.Write,
                    UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
                })))
            {
                foreach (var record in _records) file.WriteLine(JsonSerializer.Serialize(record, FencingRecordJson.Default.FencingRecord));
            }

            File.Move($"{Path}.new", Path, overwrite: true);
        }
        catch (Exception unwritable) when (unwritable is IOException or UnauthorizedAccessException)
        {
            onDiskError();
        }
    }
}
