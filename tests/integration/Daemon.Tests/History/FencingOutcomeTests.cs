using Membership.Daemon.Timeline;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Tests.History;

/// <summary>Tests that the event history and the fencing history both record how each fencing operation ended.</summary>
public sealed class FencingOutcomeTests
{
    private const string ExclusiveDb = "db exclusive prefer=1";

    [Fact]
    public void Power_off_and_power_on_are_recorded()
    {
        using var lab = new RecordingCluster(ExclusiveDb);

        lab.FormViews([2, 3]);
        lab.RunUntil(10);

        Assert.Equal(["n2 is fencing n1", "n1 was fenced", "n1 was powered on again"], GetTexts(lab, 3));
        AssertOperation(lab, FencingEvent.Off, FencingEvent.PoweredOn);
    }

    [Fact]
    public void Failed_operation_that_a_later_status_query_confirms_is_recorded_with_that_confirmation()
    {
        using var lab = FailToFence();

        lab.Cluster.FenceDevices.PoweredOffNodes.Add(1);
        lab.RunUntil(60);

        Assert.Equal(
            ["n2 is fencing n1", "fencing of n1 failed: the power-off is not confirmed", "n1 is confirmed off", "n1 was powered on again"],
            GetTexts(lab, 3));
        AssertOperation(lab, FencingEvent.Failed, FencingEvent.ConfirmedOff, FencingEvent.PoweredOn);
        var texts = lab.History(3).Select(static entry => entry.Text).ToList();
        Assert.True(texts.IndexOf("n1 is confirmed off") < texts.IndexOf("db is running on n2, moved from n1"));
    }

    [Fact]
    public void Operators_confirmation_is_recorded_once()
    {
        using var lab = FailToFence();

        lab.Cluster.ConfirmDown(1);
        lab.Cluster.ConfirmDown(1);

        Assert.Equal(
            "an operator confirmed that on n2", Assert.Single(lab.History(3), static entry => entry.State == "confirmed-down").Reason);
        AssertOperation(lab, FencingEvent.Failed, FencingEvent.ConfirmedDown);
    }

    [Fact]
    public void Confirmation_in_a_later_absence_does_not_settle_an_earlier_operation()
    {
        using var lab = FailToFence();
        lab.FormViews([1, 2, 3]);
        lab.RunUntil(6);
        lab.FormViews([2, 3]);

        lab.Cluster.ConfirmDown(1);

        Assert.Equal("n1 is confirmed down", GetTexts(lab, 3)[^1]);
        AssertOperation(lab, FencingEvent.Failed);
    }

    [Fact]
    public void Operation_whose_executor_is_lost_is_recorded_as_timed_out()
    {
        using var lab = new RecordingCluster(ExclusiveDb);
        lab.Cluster.FenceDevices.UnresponsiveExecutors.Add(1);
        lab.Cluster.SubmitOperatorCommand(new Operation.PowerCommand(new NodeId(3), IsOn: false));
        lab.RunUntil(3);

        lab.Cluster.FenceDevices.NodesWithUnreachableDevices.UnionWith([1, 3]);
        lab.FormViews([2, 3]);
        lab.RunUntil(30);

        Assert.Equal(["n1 is fencing n3", "fencing of n3 timed out: the power-off is not confirmed"], GetTexts(lab, 2));
        AssertOperation(lab, FencingEvent.TimedOut);
    }

    [Fact]
    public void Watchdog_reset_is_recorded_before_the_start_that_it_allows()
    {
        using var lab = new RecordingCluster(ExclusiveDb);
        lab.Cluster.FenceDevices.NodesWithUnreachableDevices.Add(1);
        lab[1].ArmWatchdog(10);
        lab.RunUntil(3);

        lab.FormViews([2, 3]);
        lab.RunUntil(35);

        var reset = Assert.Single(lab.History(3), static entry => entry.Kind == "fencing");
        Assert.Equal(("n1 is considered reset by its watchdog", FencingEvent.WatchdogReset), (reset.Text, reset.State));
        Assert.Contains("watchdog timeout of 10s", reset.Reason, StringComparison.Ordinal);
        Assert.Equal(("running", reset.At), (lab.LastState(3, "db").State, lab.LastState(3, "db").At));
        Assert.Equal(reset.Id, Assert.Single(lab.History(2), static entry => entry.Kind == "fencing").Id);
    }

    [Fact]
    public void Restarted_daemon_does_not_record_an_operation_again()
    {
        using var lab = new RecordingCluster(ExclusiveDb);
        lab.FormViews([2, 3]);
        lab.RunUntil(10);
        var before = GetTexts(lab, 3);

        lab.RestartDaemon(3);
        lab.FormViews([1, 2, 3]);
        lab.RunUntil(12);

        Assert.Equal(before, GetTexts(lab, 3));
        AssertOperation(lab, FencingEvent.Off, FencingEvent.PoweredOn);
    }

    /// <summary>Returns a cluster in which n1 is missing, and its devices have accepted the power-off but still report "on".</summary>
    private static RecordingCluster FailToFence()
    {
        var lab = new RecordingCluster(ExclusiveDb);
        lab.Cluster.FenceDevices.NodesWithFalseSuccess.Add(1);
        lab.FormViews([2, 3]);
        lab.RunUntil(5);
        return lab;
    }

    private static List<string> GetTexts(RecordingCluster lab, int node) =>
        [.. lab.History(node).Where(static entry => entry.Kind is "machine" or "fencing").Select(static entry => entry.Text)];

    private static void AssertOperation(RecordingCluster lab, string outcome, params string[] followUps) => Assert.All([2, 3], node =>
    {
        var record = Assert.Single(lab.FencingRecords(node));
        Assert.Equal((outcome, true), (record.OutcomeCode, record.EndedAt is not null));
        Assert.Equal(followUps, record.ToProto().FollowUps.Select(static followUp => followUp.Code));
    });
}
