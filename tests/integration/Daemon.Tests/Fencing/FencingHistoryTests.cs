using Membership.Daemon.Fencing;
using Membership.Failover;
using Membership.Links;
using Membership.Replication;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Daemon.Tests.Fencing;

/// <summary>Tests how the fencing history is derived from the replicated failover state and how it is persisted.</summary>
public sealed class FencingHistoryTests : IDisposable
{
    private static readonly LogPosition SampleLogPosition = new(4, 17);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-fencing-");
    private readonly FakeTimeProvider _time = new();
    private int _failureCount;

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void Fencing_history_records_executor_target_reason_and_outcome()
    {
        var history = CreateHistory();

        history.Update(State(MissingNode() with { Executor = new NodeId(1), DecidedAt = SampleLogPosition }));
        var started = Assert.Single(history.Records);
        history.Update(State(
            MissingNode() with
            {
                RecentAttempts = [SampleLogPosition],
                Outcome = $"node {new NodeId(1)} says that it is off",
                OutcomeCode = "off",
            }));

        Assert.Equal(
            ("n2", "n1", "the node was missing, and db could not start elsewhere until it was fenced", "", 4UL, 17UL),
            (started.Machine, started.By, started.Why, started.Outcome, started.Era, started.Place));
        Assert.Equal(started with { Outcome = "node n1 says that it is off", OutcomeCode = "off" }, Assert.Single(history.Records));
    }

    [Fact]
    public void Fencing_that_was_decided_but_never_started_is_recorded_as_cancelled()
    {
        var history = CreateHistory();

        history.Update(State(MissingNode() with { Executor = new NodeId(1), DecidedAt = SampleLogPosition }));
        history.Update(State(MissingNode()));

        Assert.Equal("cancelled: the node rejoined first, or fencing was no longer required", Assert.Single(history.Records).Outcome);
    }

    [Fact]
    public void Fenced_node_records_its_own_fencing_when_it_rejoins()
    {
        var history = CreateHistory();

        history.Update(State(MissingNode() with { RecentAttempts = [SampleLogPosition], Outcome = "it is off" }));

        var recorded = Assert.Single(history.Records);
        Assert.Equal(("n2", "", "it is off"), (recorded.Machine, recorded.By, recorded.Outcome));
    }

    [Fact]
    public void Operator_request_and_stop_failure_are_recorded_as_fencing_reasons()
    {
        var history = CreateHistory();
        var stuck = Db with { State = ResourceState.Stopping, Owner = new NodeId(2), LostWith = null };

        history.Update(State(MissingNode() with { Executor = new NodeId(1), DecidedAt = SampleLogPosition, IsWantedOff = true }));
        history.Update(
            State(MissingNode() with { Executor = new NodeId(1), DecidedAt = new LogPosition(4, 18) }) with { Resources = [stuck] });

        Assert.Equal(
            ["requested by an operator", "db failed to stop on the node"], history.Records.Select(static operation => operation.Why));
    }

    [Fact]
    public void Fencing_history_survives_a_restart_in_an_owner_only_file()
    {
        CreateHistory().Update(State(MissingNode() with { Executor = new NodeId(1), DecidedAt = SampleLogPosition }));
        var file = Path.Combine(_directory.FullName, FencingHistory.FileName);

        var next = CreateHistory();
        next.Load();
        next.Update(State(MissingNode() with { RecentAttempts = [SampleLogPosition], Outcome = "it is off" }));

        Assert.Equal("it is off", Assert.Single(next.Records).Outcome);
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(file));
        Assert.Single(File.ReadAllLines(file));
    }

    [Fact]
    public void Malformed_lines_are_skipped_and_the_oldest_records_are_dropped()
    {
        var file = Path.Combine(_directory.FullName, FencingHistory.FileName);
        for (ulong step = 1; step <= FencingHistory.RecordsMax + 3; step++)
            CreateHistory(load: true)
                .Update(State(MissingNode() with { RecentAttempts = [new LogPosition(4, step)], Outcome = "it is off" }));
        File.AppendAllText(file, "{}\n{\"at\":\n\0\n");

        var history = CreateHistory(load: true);

        Assert.Equal((FencingHistory.RecordsMax, 4UL), (history.Records.Count, history.Records[0].Place));
        Assert.Equal(0, _failureCount);
    }

    [Fact]
    public void Write_failure_is_reported_and_the_record_is_kept_in_memory()
    {
        // A directory at the file's path makes every write fail.
        Directory.CreateDirectory(Path.Combine(_directory.FullName, FencingHistory.FileName));
        var history = CreateHistory();

        history.Update(State(MissingNode() with { RecentAttempts = [SampleLogPosition] }));

        Assert.Equal((1, 1), (history.Records.Count, _failureCount));
    }

    private static readonly ResourceStatus Db = new(
        new ResourceSpec("db", "systemd", "{}") { Exclusive = true }, ResourceState.Blocked, null, null, "", 1, false, false, null, [], [],
        new NodeId(2), new Quorum.Outlook.Needs(Quorum.Remedy.BringBack(new NodeId(2))));

    private static NodeFencingState MissingNode() => new(new NodeId(2), []);

    private static FailoverState State(NodeFencingState machine) =>
        FailoverState.Unknown with { IsPrimary = true, Resources = [Db], Fencing = [machine] };

    private FencingHistory CreateHistory(bool load = false)
    {
        var history = new FencingHistory(
            _directory.FullName, static node => $"n{node}",
            () => _failureCount++,
            _time);
        if (load) history.Load();
        return history;
    }
}
