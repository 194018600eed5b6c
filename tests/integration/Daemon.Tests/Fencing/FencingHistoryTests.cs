using Membership.Daemon.Fencing;
using Membership.Failover;
using Membership.Links;
using Membership.Replication;

namespace Membership.Daemon.Tests.Fencing;

/// <summary>Tests how the fencing history is derived from the replicated failover state and how it is persisted.</summary>
public sealed class FencingHistoryTests : IDisposable
{
    private static readonly LogPosition At = new(4, 17);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-fencing-");
    private readonly HandTime _time = new();
    private int _failures;

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void A_shot_is_told_with_who_whom_why_and_how_it_ended()
    {
        var history = New();

        history.Update(State(Missing() with { Shooter = new NodeId(1), ShotAt = At }));
        var begun = Assert.Single(history.Events);
        history.Update(State(Missing() with { Shots = [At], Outcome = "node 1 says that it is off" }));

        Assert.Equal(("n2", "n1", "the node was missing, and db could not start elsewhere until it was fenced", "", 4UL, 17UL), (begun.Machine, begun.By, begun.Why, begun.Outcome, begun.Era, begun.Place));
        Assert.Equal(begun with { Outcome = "n1 says that it is off" }, Assert.Single(history.Events));
    }

    [Fact]
    public void What_was_decided_and_not_begun_says_so()
    {
        var history = New();

        history.Update(State(Missing() with { Shooter = new NodeId(1), ShotAt = At }));
        history.Update(State(Missing()));

        Assert.Equal("cancelled: the node rejoined first, or fencing was no longer required", Assert.Single(history.Events).Outcome);
    }

    [Fact]
    public void The_machine_itself_hears_of_it_when_it_is_back()
    {
        var history = New();

        history.Update(State(Missing() with { Shots = [At], Outcome = "it is off" }));

        var heard = Assert.Single(history.Events);
        Assert.Equal(("n2", "", "it is off"), (heard.Machine, heard.By, heard.Outcome));
    }

    [Fact]
    public void An_operator_and_what_cannot_be_stopped_are_reasons_too()
    {
        var history = New();
        var stuck = Db with { State = ResourceState.Stopping, Owner = new NodeId(2), LostWith = null };

        history.Update(State(Missing() with { Shooter = new NodeId(1), ShotAt = At, IsWantedOff = true }));
        history.Update(State(Missing() with { Shooter = new NodeId(1), ShotAt = new LogPosition(4, 18) }) with { Resources = [stuck] });

        Assert.Equal(["requested by an operator", "db failed to stop on the node"], history.Events.Select(static shot => shot.Why));
    }

    [Fact]
    public void The_next_daemon_goes_on_with_it_and_nobody_else_can_read_it()
    {
        New().Update(State(Missing() with { Shooter = new NodeId(1), ShotAt = At }));
        var file = Path.Combine(_directory.FullName, FencingHistory.Name);

        var next = New();
        next.Load();
        next.Update(State(Missing() with { Shots = [At], Outcome = "it is off" }));

        Assert.Equal("it is off", Assert.Single(next.Events).Outcome);
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(file));
        Assert.Single(File.ReadAllLines(file));
    }

    [Fact]
    public void Lines_that_make_no_sense_are_passed_over_and_the_oldest_forgotten()
    {
        var file = Path.Combine(_directory.FullName, FencingHistory.Name);
        for (ulong step = 1; step <= FencingHistory.EventsMax + 3; step++) New(read: true).Update(State(Missing() with { Shots = [new LogPosition(4, step)], Outcome = "it is off" }));
        File.AppendAllText(file, "{}\n{\"at\":\n\0\n");

        var history = New(read: true);

        Assert.Equal((FencingHistory.EventsMax, 4UL), (history.Events.Count, history.Events[0].Place));
        Assert.Equal(0, _failures);
    }

    [Fact]
    public void A_full_disk_is_told_and_keeps_nothing_back()
    {
        Directory.CreateDirectory(Path.Combine(_directory.FullName, FencingHistory.Name));   // a directory at the file's path makes every write fail
        var history = New();

        history.Update(State(Missing() with { Shots = [At] }));

        Assert.Equal((1, 1), (history.Events.Count, _failures));
    }

    private static readonly ResourceStatus Db = new(
        new ResourceSpec("db", "systemd", "{}") { Exclusive = true }, ResourceState.Blocked, null, null, "", 1, false, false, null, [], [], new NodeId(2), true);

    private static MachineState Missing() => new(new NodeId(2), []);

    private static FailoverState State(MachineState machine) => FailoverState.Unknown with { IsPrimary = true, Resources = [Db], Machines = [machine] };

    private FencingHistory New(bool read = false)
    {
        var history = new FencingHistory(_directory.FullName, static node => $"n{node}", static text => text.Replace("node ", "n", StringComparison.Ordinal), () => _failures++, _time);
        if (read) history.Load();
        return history;
    }
}
