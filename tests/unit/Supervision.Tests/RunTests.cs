using Membership.KeeperContract;
using Xunit;

namespace Membership.Supervision.Tests;

/// <summary>Tests the orders and time limits in the life of a run.</summary>
public sealed class RunTests
{
    private static readonly RunEvent Unhealthy = new RunEvent.Checked(new HealthCheckResult(Health.Unhealthy, "refused"));

    private readonly TestHost _host = new();

    [Fact]
    public void Expiry_kills_while_a_write_and_a_check_hang()
    {
        var web = Start("web");
        web.Complete(TestAction.Start);

        _host.SetLease(0);
        _host.Tick();

        Assert.False(web.Service.IsAlive);
        Assert.Equal([TestAction.Check], web.Pending);
    }

    [Fact]
    public void Saved_state_has_the_oldest_lease_of_the_runs_that_are_not_stopping()
    {
        SetPolicy(StartHealthy("db"), LeaseExpiryAction.Run);
        BreakLease();
        StartHealthy("web");
        Assert.Equal(0, _host.Core.GetState().ExpiryCount);

        _host.Command(new KeeperCommand.Stop("db", 1));
        _host.Resources[0].Complete(TestAction.Wait);

        Assert.Equal(1, _host.Core.GetState().ExpiryCount);
    }

    [Fact]
    public void Grace_ends_for_a_mount_only_after_the_service_on_it_has_stopped()
    {
        var (disk, db) = (StartHealthy("disk", "mount"), StartHealthy("db"));
        SetPolicy(disk, LeaseExpiryAction.Run);
        SetPolicy(db, LeaseExpiryAction.Run, "disk");
        BreakLease();

        _host.Tick(5000);
        db.Complete(TestAction.Wait);
        _host.Flush();
        Assert.False(disk.Run.IsStopRequested);
        db.Complete(TestAction.Stop);

        Assert.Equal(RunFailureKind.GraceExpired, disk.Run.Failure);
    }

    [Fact]
    public void Copy_is_killed_with_a_primary_role_that_cannot_be_suspended()
    {
        var copy = StartHealthy("db@n1", "postgresql");
        SetPolicy(copy, LeaseExpiryAction.Run);
        StartHealthy("db", "postgresql");

        BreakLease();

        Assert.False(copy.Service.IsAlive);
    }

    [Fact]
    public void Failed_check_that_overlaps_a_suspension_is_repeated()
    {
        var web = StartHealthy("web");
        SetPolicy(web, LeaseExpiryAction.Freeze);
        web.Complete(TestAction.Wait);
        BreakLease();
        _host.Command(new KeeperCommand.Resume("web", 1, 1));

        web.Complete(TestAction.Check, Unhealthy);
        Assert.Null(web.Run.Failure);
        web.Complete(TestAction.Check, Unhealthy);

        Assert.Equal(RunFailureKind.CheckFailed, web.Run.Failure);
    }

    [Fact]
    public void Start_timeout_that_becomes_known_after_the_start_applies()
    {
        var db = Start("db");
        db.Complete(TestAction.Start);
        db.StartTimeout = TimeSpan.FromSeconds(90);

        _host.Tick(90_000);
        db.Complete(TestAction.Check, Unhealthy);
        db.Complete(TestAction.Wait);
        _host.Tick(1);
        db.Complete(TestAction.Check, Unhealthy);

        Assert.Equal(RunFailureKind.StartTimedOut, db.Run.Failure);
    }

    [Fact]
    public void Stop_is_stuck_thirty_seconds_after_the_limit_of_the_resource()
    {
        var db = StartStopping();
        db.IsStoppingGracefully = true;
        _host.Tick(100_000);
        _host.Tick(100_000);

        db.IsStoppingGracefully = false;
        _host.Tick(1000);
        _host.Tick(29_999);
        Assert.False(db.Run.IsStuck);
        _host.Tick(1);

        Assert.True(db.Run.IsStuck);
    }

    [Fact]
    public void Stop_that_outlasts_its_abandoned_run_blocks_the_next_start()
    {
        var db = StartStopping();
        _host.Command(new KeeperCommand.Abandon("db", 1));
        _host.Tick(3000);

        _host.Command(new KeeperCommand.Start("db", 9, "process", "{}", 1000));
        _host.Flush();
        Assert.True(_host.Events[^1] is KeeperEvent.Stopped { StartNumber: 9, Failed: true });
        db.Complete(TestAction.Stop);
        db.Complete(TestAction.Release);

        Assert.Equal(RunPhase.Starting, Start("db").Run.Phase);
    }

    [Fact]
    public void Suspensions_are_reported_in_the_order_of_the_starts()
    {
        var (db, app) = (StartHealthy("db"), StartHealthy("app"));
        SetPolicy(db, LeaseExpiryAction.Freeze);
        SetPolicy(app, LeaseExpiryAction.Freeze, "db");
        BreakLease();

        app.Complete(TestAction.VerifyFreeze);
        db.Complete(TestAction.VerifyFreeze);
        _host.Flush();

        Assert.Equal(["db", "app"], _host.Events.OfType<KeeperEvent.Suspended>().Select(static each => each.Name));
    }

    [Fact]
    public void Freeze_is_verified_again_after_the_adoption()
    {
        SetPolicy(StartHealthy("db"), LeaseExpiryAction.Freeze);
        BreakLease();
        var db = RestartKeeper();
        db.Complete(TestAction.VerifyFreeze);

        db.Complete(TestAction.Adopt);
        db.Complete(TestAction.VerifyFreeze, new RunEvent.FreezeVerified(HasEscapedProcesses: true));

        Assert.False(db.Service.IsAlive);
    }

    [Fact]
    public void Run_that_is_adopted_in_maintenance_is_unknown_until_its_first_check()
    {
        StartHealthy("disk", "mount");
        _host.Command(new KeeperCommand.SetHold("disk", 1, IsOnHold: true));
        var disk = RestartKeeper();

        disk.Complete(TestAction.Adopt);
        _host.Core.RepeatReports();
        disk.Complete(TestAction.Check);
        _host.Flush();

        Assert.True(_host.Events is [KeeperEvent.Troubled { Trouble: Trouble.Unknown }, KeeperEvent.Running]);
    }

    [Fact]
    public void Only_consecutive_unanswered_checks_fail_a_run()
    {
        var unanswered = new RunEvent.Checked(new HealthCheckResult(Health.NoResponse, "no answer"));
        var web = StartHealthy("web");
        web.Complete(TestAction.Wait);
        web.Complete(TestAction.Check, new RunEvent.Checked(new HealthCheckResult(Health.Transitioning, "is being upgraded")));

        _host.Tick(30_000);
        web.Complete(TestAction.Check, unanswered);
        Assert.Null(web.Run.Failure);
        _host.Tick(5000);
        web.Complete(TestAction.Check, unanswered);

        Assert.Equal(RunFailureKind.CheckUnanswered, web.Run.Failure);
    }

    [Fact]
    public void Service_outlasts_a_silent_manager_for_as_long_as_it_has_processes()
    {
        var unanswered = new HealthCheckResult(Health.NoResponse, "no answer", IsAlive: true);
        var web = StartHealthy("web");
        web.Complete(TestAction.Wait);

        for (var check = 0; check < 4; check++)
        {
            web.Complete(TestAction.Check, new RunEvent.Checked(unanswered));
            _host.Tick(30_000);
        }

        Assert.Null(web.Run.Failure);
        web.Complete(TestAction.Check, new RunEvent.Checked(unanswered with { IsAlive = false }));
        Assert.Equal(RunFailureKind.CheckUnanswered, web.Run.Failure);
    }

    [Fact]
    public void Wait_for_a_package_upgrade_is_reported_as_a_fact()
    {
        var waiting = new RunEvent.Checked(new HealthCheckResult(Health.Transitioning, "waits") { AwaitsPackageUpgrade = true });
        var web = StartHealthy("web");
        web.Complete(TestAction.Wait);
        web.Complete(TestAction.Check, waiting);

        _host.Tick(1000);
        web.Complete(TestAction.Check, waiting);
        _host.Flush();

        Assert.True(_host.Events[^1] is KeeperEvent.Troubled { Trouble: Trouble.Starting, AwaitsPackageUpgrade: true });
    }

    private TestResource RestartKeeper()
    {
        _host.Flush();
        _host.Events.Clear();
        _host.RestartKeeper();
        _host.Flush();
        return Assert.Single(_host.Resources);
    }

    private TestResource Start(string name, string type = "process")
    {
        _host.Command(new KeeperCommand.Start(name, (ulong)_host.Resources.Count + 1, type, "{}", 1000, _host.Now.ExpiryCount));
        _host.Flush();
        return _host.Resources[^1];
    }

    private TestResource StartHealthy(string name, string type = "process")
    {
        var resource = Start(name, type);
        resource.Complete(TestAction.Start);
        resource.Complete(TestAction.Check);
        return resource;
    }

    private TestResource StartStopping()
    {
        var db = StartHealthy("db");
        _host.Command(new KeeperCommand.Stop("db", 1));
        db.Complete(TestAction.Wait);
        _host.Flush();
        return db;
    }

    private void SetPolicy(TestResource resource, LeaseExpiryAction action, params string[] standsOn) => _host.Command(
        new KeeperCommand.SetExpiryPolicy(resource.Service.Name, resource.Service.Number, new(action, 5000, Guarded: true, standsOn)));

    private void BreakLease()
    {
        _host.SetLease(0);
        _host.SetLease(60_000);
        _host.Tick();
    }
}
