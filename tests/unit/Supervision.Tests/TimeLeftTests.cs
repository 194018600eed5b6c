using Membership.KeeperContract;
using Xunit;

namespace Membership.Supervision.Tests;

/// <summary>Tests the reports about starts and stops that may outlast their configured limit of 60 s.</summary>
public sealed class TimeLeftTests
{
    private readonly TestHost _host = new();
    private readonly TestResource _db;

    public TimeLeftTests()
    {
        _host.Command(new KeeperCommand.Start("db", 1, "process", "{}", 60_000, 0));
        _host.Flush();
        _db = _host.Resources[0];
        _db.StartTimeout = TimeSpan.FromSeconds(60);
    }

    [Fact]
    public void Longer_start_limit_is_reported_once_it_is_known_and_repeated_only_for_a_new_daemon()
    {
        Assert.Empty(RunFor(seconds: 5));
        _db.StartTimeout = TimeSpan.FromSeconds(900);

        Assert.Equal([new("db", 1, IsStop: false, 890_000)], RunFor(seconds: 95));

        _host.Core.RepeatReports();
        Assert.Equal([new("db", 1, IsStop: false, 800_000)], RunFor(seconds: 0));
    }

    [Fact]
    public void Wait_for_the_first_healthy_check_has_the_whole_limit_again()
    {
        Assert.Empty(RunFor(seconds: 50));

        _db.Complete(TestAction.Start);

        Assert.Equal([new("db", 1, IsStop: false, 55_000)], RunFor(seconds: 20));
    }

    [Fact]
    public void Start_without_a_limit_is_neither_reported_nor_polled()
    {
        _db.StartTimeout = TimeSpan.MaxValue;

        Assert.Empty(RunFor(seconds: 100));
        Assert.Equal(Moment.Never, _host.Core.NextDeadline);
    }

    [Fact]
    public void Longer_stop_limit_is_reported_and_corrected_when_it_shrinks()
    {
        BecomeHealthy();
        _host.Command(new KeeperCommand.Stop("db", 1));
        _db.Complete(TestAction.Wait);
        _db.StopTimeLeft = TimeSpan.FromSeconds(55);
        Assert.Empty(RunFor(seconds: 5));

        _db.StopTimeLeft = TimeSpan.FromSeconds(890);
        Assert.Equal([new("db", 1, IsStop: true, 890_000)], RunFor(seconds: 5));

        _db.StopTimeLeft = TimeSpan.FromSeconds(10);
        Assert.Equal([new("db", 1, IsStop: true, 10_000)], RunFor(seconds: 5));
    }

    [Theory]
    [InlineData(null, 114_000)]
    [InlineData(1800, 1_794_000)]
    public void Restart_outside_the_cluster_is_reported_as_a_start(int? limitSeconds, uint leftMs)
    {
        var limit = limitSeconds * TimeSpan.FromSeconds(1);
        var restarting = new RunEvent.Checked(new HealthCheckResult(Health.Transitioning, "restarts") { TransitionTimeout = limit });
        BecomeHealthy();
        _db.Complete(TestAction.Wait);
        _db.Complete(TestAction.Check, restarting);
        _host.Tick(1000);
        _db.Complete(TestAction.Check, restarting);

        Assert.Equal([new("db", 1, IsStop: false, leftMs)], RunFor(seconds: 20));
    }

    private void BecomeHealthy()
    {
        _db.Complete(TestAction.Start);
        _db.Complete(TestAction.Check);
    }

    /// <summary>Ticks only when the core asks for it, and returns the reports since the last call.</summary>
    private List<KeeperEvent.TimeLeft> RunFor(int seconds)
    {
        for (var second = 0; second < seconds; second++)
        {
            _host.Pass(1000);
            if (_host.Now.Ns >= _host.Core.NextDeadline) _host.Tick();
        }

        _host.Flush();
        List<KeeperEvent.TimeLeft> reports = [.. _host.Events.OfType<KeeperEvent.TimeLeft>()];
        _host.Events.Clear();
        return reports;
    }
}
