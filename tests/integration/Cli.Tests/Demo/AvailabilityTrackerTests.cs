using Membership.Cli.Demo;

namespace Membership.Cli.Tests.Demo;

public class AvailabilityTrackerTests
{
    private static readonly DemoServiceInstance FirstOwner = new(1, "7");
    private static readonly DemoServiceInstance NewOwner = new(2, "9");
    private readonly AvailabilityTracker _tracker = new(TimeProvider.System);

    [Fact]
    public void Downtime_of_a_failover_is_the_gap_between_responses_of_the_old_and_new_owner()
    {
        RecordRequest(-10, -9, null); // The service has not started yet.
        RecordRequest(0, 1, FirstOwner);
        RecordRequest(10, 11, null);
        RecordRequest(500, 501, NewOwner);

        Assert.Equal(NewOwner, _tracker.CurrentInstance);
        Assert.Equal(new RequestStatistics(2, Failed: 1, SplitBrainResponses: 0, TimeSpan.FromMilliseconds(500)), _tracker.Statistics);
    }

    [Fact]
    public void Ongoing_outage_counts_as_downtime()
    {
        RecordRequest(0, 1, FirstOwner);
        RecordRequest(13_990, 14_001, null);

        Assert.Equal(new RequestStatistics(1, Failed: 1, SplitBrainResponses: 0, TimeSpan.FromSeconds(14)), _tracker.Statistics);
    }

    [Fact]
    public void Old_owners_response_is_split_brain_only_if_requested_after_the_new_owner_responded()
    {
        RecordRequest(0, 1, FirstOwner);
        RecordRequest(20, 21, NewOwner);
        RecordRequest(15, 22, FirstOwner); // This request was in flight while the new owner started.
        RecordRequest(30, 31, FirstOwner);
        RecordRequest(40, 41, NewOwner);

        Assert.Equal((1, NewOwner), (_tracker.Statistics.SplitBrainResponses, _tracker.CurrentInstance));
    }

    [Fact]
    public void New_instance_on_the_previous_node_is_a_new_owner_and_not_split_brain()
    {
        RecordRequest(0, 1, FirstOwner);
        RecordRequest(10, 11, NewOwner);
        RecordRequest(20, 21, FirstOwner with { InstanceId = "12" });

        Assert.Equal((0, 1), (_tracker.Statistics.SplitBrainResponses, _tracker.CurrentInstance?.Node));
    }

    [Fact]
    public void Service_instance_is_derived_from_the_keepers_variable_and_round_trips_as_text()
    {
        var instance = DemoServiceInstance.FromKeeperMarker("17@/tmp/membership-demo.1.2/n3.state/keeper");

        Assert.Equal(new DemoServiceInstance(3, "17"), instance);
        Assert.Equal(instance, DemoServiceInstance.TryParse(instance.Text));
        Assert.Equal(0, DemoServiceInstance.FromKeeperMarker(null).Node);
        Assert.Null(DemoServiceInstance.TryParse("404 Not Found"));
    }

    private void RecordRequest(int sentMs, int endedMs, DemoServiceInstance? responder) =>
        _tracker.Add(new RequestResult(ToTimestamp(sentMs), ToTimestamp(endedMs), responder));

    private static long ToTimestamp(int milliseconds) => milliseconds * TimeProvider.System.TimestampFrequency / 1000;
}
