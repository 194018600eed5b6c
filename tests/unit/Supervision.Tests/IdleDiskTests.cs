using Membership.KeeperContract;
using Xunit;

namespace Membership.Supervision.Tests;

/// <summary>Tests the start that waits while a foreign process uses its disk.</summary>
public sealed class IdleDiskTests
{
    private static readonly RunEvent InUse = new RunEvent.DiskChecked("/data is in use by tar (7)");

    private readonly TestHost _host = new();
    private readonly TestResource _db;

    public IdleDiskTests()
    {
        _host.Command(new KeeperCommand.Start("db", 1, "process", "{}", 1000, _host.Now.ExpiryCount) { IdleMountPoints = ["/data"] });
        _host.Flush();
        _db = _host.Resources[0];
    }

    [Fact]
    public void Unused_disk_lets_the_start_begin_once_the_next_keeper_would_adopt_it()
    {
        _db.Complete(TestAction.CheckDisk);
        for (var second = 1; second <= 5; second++) Check(null);

        Assert.Equal([TestAction.Start], _db.Pending);
        Assert.False(Assert.Single(_host.StateFile).AwaitsIdleDisk);
    }

    [Fact]
    public void Restore_that_pauses_at_the_first_check_is_seen_by_a_later_one()
    {
        _db.Complete(TestAction.CheckDisk);
        for (var second = 1; second <= 5; second++) Check(second == 3 ? InUse : null);

        Assert.Equal(RunPhase.AwaitingIdleDisk, _db.Run.Phase);
        Assert.Equal(Trouble.DiskInUse, Assert.Single(_host.Events.OfType<KeeperEvent.Troubled>()).Trouble);
    }

    [Fact]
    public void Wait_is_reported_outlasts_short_gaps_and_ends_without_a_failure()
    {
        _db.Complete(TestAction.CheckDisk, InUse);
        for (var second = 1; second <= 100; second++) Check(second % 4 == 0 ? InUse : null);
        Assert.Equal(Trouble.DiskInUse, Assert.Single(_host.Events.OfType<KeeperEvent.Troubled>()).Trouble);

        while (_db.Run.Phase is RunPhase.AwaitingIdleDisk) Check(null);

        AssertEndsUntouched(_db);
    }

    [Fact]
    public void Stop_during_the_wait_runs_no_stop_action()
    {
        _db.Complete(TestAction.CheckDisk, InUse);

        _host.Command(new KeeperCommand.Stop("db", 1));

        AssertEndsUntouched(_db);
    }

    [Fact]
    public void Next_keeper_neither_adopts_nor_stops_nor_fails_a_waiting_run()
    {
        _db.Complete(TestAction.CheckDisk, InUse);
        _host.Flush();

        _host.RestartKeeper();

        AssertEndsUntouched(_host.Resources[0]);
    }

    private void Check(RunEvent? result)
    {
        _host.Tick(1000);
        _db.Complete(TestAction.CheckDisk, result);
        _host.Flush();
    }

    private void AssertEndsUntouched(TestResource resource)
    {
        _host.Flush();
        Assert.Equal([TestAction.Release], resource.Pending);
        resource.Complete(TestAction.Release);
        _host.Flush();
        Assert.False(Assert.Single(_host.Events.OfType<KeeperEvent.Stopped>()).Failed);
    }
}
