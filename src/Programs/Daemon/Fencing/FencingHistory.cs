using System.Text;
using System.Text.Json;
using Membership.Daemon.Resources;
using Membership.Daemon.Timeline;
using Membership.Failover;
using Membership.Links;
using Membership.Linux;
using Membership.Replication;

namespace Membership.Daemon.Fencing;

/// <summary>Records in the state directory which nodes were fenced, by which node, why, and how each operation ended.</summary>
/// <remarks>
/// The records derive from the replicated state, so all nodes have the same history. A node that was absent has only what it learned when
/// it rejoined.
/// </remarks>
/// <param name="directory">The state directory.</param>
/// <param name="nameOf">Returns the name of a node.</param>
/// <param name="onDiskError">Called when a read or write of the file fails.</param>
/// <param name="time">The clock for timestamps.</param>
internal sealed class FencingHistory(
    string directory, Func<NodeId, string> nameOf, Action onDiskError, TimeProvider time)
{
    /// <summary>The name of the history file in the state directory.</summary>
    public const string FileName = "fencing-history";

    /// <summary>The maximum number of records. The oldest are dropped first.</summary>
    public const int RecordsMax = 256;

    /// <summary>The maximum file size in bytes. A larger file was not written by this class and is ignored.</summary>
    private const int FileBytesMax = 4 * 1024 * 1024;

    /// <summary>How long the replicated state retains a fencing operation.</summary>
    private static readonly TimeSpan ReplicatedStateRetention = TimeSpan.FromHours(1);

    private readonly FencingEventDetector _detector = new(nameOf);
    private readonly Dictionary<LogPosition, ulong> _nextEras = [];   // for each record, the first later era that this daemon saw
    private ulong _era;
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

    /// <summary>Records fencing operations that have started, the results of those that have ended, and what followed them.</summary>
    public void Update(FailoverState state)
    {
        var events = _detector.Detect(state);
        if (!state.IsPrimary || (events.Count == 0 && state.Position.Era == _era)) return;
        var records = Records.ToList();
        foreach (var record in records.Where(record => record.Era == _era && _era != state.Position.Era))
            _nextEras[new LogPosition(record.Era, record.Place)] = state.Position.Era;
        _era = state.Position.Era;
        foreach (var step in events)
        {
            if (step.DecidedAt is { } position) AddOperationStep(records, step, position);
            else AddFollowUp(records, step, state);
        }

        CloseAbandonedRecords(records, state);
        if (records.SequenceEqual(Records)) return;
        foreach (var dropped in records.SkipLast(RecordsMax)) _nextEras.Remove(new LogPosition(dropped.Era, dropped.Place));
        Volatile.Write(ref _records, [.. records.TakeLast(RecordsMax)]);
        Save();
    }

    private void AddOperationStep(List<FencingRecord> records, FencingEvent step, LogPosition position)
    {
        var isStart = step.Code == FencingEvent.Started;
        var why = isStart ? step.Detail : "";
        if (!records.Exists(record => record.IsAtLogPosition(position)))
            records.Add(new(time.GetUtcNow(), nameOf(step.Node), step.Executor, why, "", position.Era, position.Step));
        var index = records.FindIndex(record => record.IsAtLogPosition(position));
        if (isStart || records[index].Outcome.Length > 0) return;
        records[index] = step.Code == FencingEvent.Cancelled
            ? Close(records[index])
            : records[index] with { Outcome = step.Detail, OutcomeCode = step.Code, EndedAt = step.IsLate ? null : time.GetUtcNow() };
    }

    /// <summary>Adds an event to the target's latest operation, unless the target has been a member since that operation.</summary>
    private void AddFollowUp(List<FencingRecord> records, FencingEvent step, FailoverState state)
    {
        var index = records.FindLastIndex(record => record.Machine == nameOf(step.Node) && record.OutcomeCode != FencingEvent.Cancelled);
        if (index < 0) return;
        var (record, earlier) = (records[index], records[index].FollowUps ?? []);
        var position = new LogPosition(record.Era, record.Place);

        // A member that is fenced becomes absent in the era after the decision.
        var isSameAbsence = step.AbsenceId != 0
            && (record.Era >= step.AbsenceId || _nextEras.GetValueOrDefault(position) == step.AbsenceId);
        var isRecent = state.Fencing.Any(machine => machine.RecentAttempts.Contains(position));
        if (!isSameAbsence && !(step.Code == FencingEvent.PoweredOn && isRecent)) return;

        // A restarted daemon repeats a confirmation that is already recorded.
        var isSettled = record.OutcomeCode == FencingEvent.Off || earlier.Any(static each => each.Code == FencingEvent.ConfirmedOff);
        if (earlier.Any(each => each.Code == step.Code) || (step.Code == FencingEvent.ConfirmedDown && isSettled)) return;
        records[index] = record with { FollowUps = [.. earlier, new(time.GetUtcNow(), step.Code, $"{step.Text}: {step.Detail}")] };
    }

    /// <summary>Closes the operations that an earlier daemon run saw begin and of which the cluster has no trace.</summary>
    private void CloseAbandonedRecords(List<FencingRecord> records, FailoverState state)
    {
        for (var index = 0; index < records.Count; index++)
        {
            if (records[index] is { Outcome: "" } pending
                && !state.Fencing.Any(machine => machine.Executor is not null && pending.IsAtLogPosition(machine.DecidedAt)))
                records[index] = Close(pending);
        }
    }

    private FencingRecord Close(FencingRecord pending) => time.GetUtcNow() - pending.At < ReplicatedStateRetention
        ? pending with { Outcome = $"cancelled: {FencingEventDetector.CancellationReason}", OutcomeCode = FencingEvent.Cancelled }
        : pending with { Outcome = FencingEventDetector.UnknownResultText, OutcomeCode = FencingEvent.Unknown };

    private static FencingRecord? Parse(string line)
    {
        try
        {
            // The deserializer allows null items in lists.
            var record = JsonSerializer.Deserialize(line, FencingRecordJson.Default.FencingRecord);
            return record?.FollowUps?.Any(static followUp => followUp is null) == true ? null : record;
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
            var lines = _records.Select(static record => JsonSerializer.Serialize(record, FencingRecordJson.Default.FencingRecord) + "\n");
            new AtomicFile(Path, Durability.ProcessCrash) { Mode = AtomicFile.OwnerOnly }
                .Write(Encoding.UTF8.GetBytes(string.Concat(lines)));
        }
        catch (Exception unwritable) when (unwritable is IOException or UnauthorizedAccessException)
        {
            onDiskError();
        }
    }
}
