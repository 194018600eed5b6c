using Membership.KeeperContract;
using Membership.Requests;
using Membership.V1;

namespace Membership.Daemon.Tests.Resources;

/// <summary>
/// Tests clients that serve the consumer resource "report" on one node with a lease of one second. All times are in milliseconds.
/// </summary>
public sealed class ConsumerTableTests : IConsumerEffects
{
    private const long Millisecond = 1_000_000;
    private const long LeaseMs = 1000;
    private const long MarginMs = LeaseMs / 5;

    private readonly List<string> _events = [];
    private readonly ResourceServingClient _client = new("report");
    private readonly ResourceServingClient _standbyClient = new("report");
    private IReadOnlyList<ConsumerRecord> _persisted = [];
    private string? _diskFailure;
    private long _now = 5000;
    private long _leaseEnd;
    private ConsumerResourceTable _table;

    public ConsumerTableTests()
    {
        _leaseEnd = _now + LeaseMs;
        _table = new ConsumerResourceTable(this, [], 0);
    }

    private LeaseClockReading Time => new(_leaseEnd * Millisecond, _now * Millisecond, LeaseMs * Millisecond);

    [Fact]
    public void Client_is_started_gets_time_bounded_by_the_lease_and_stops_on_request()
    {
        _table.HandleServeOffer(_client, 0, Time);
        Start(7);
        RequestLeaseRenewal(_client, 7, sent: 42);
        _table.HandleStarted(_client, new ServeStarted { Hold = 7 });
        RenewLease();
        AdvanceTime(100);
        RequestLeaseRenewal(_client, 7, sent: 43);
        Stop(7);
        _table.HandleEnded(_client, new ServeEnded { Hold = 7 }, Time);

        Assert.Equal(["start 7", "time 7 sent 42: 900, 1000", "time 7 sent 43: 800, 900", "stop 7"], TakeResponses(_client));
        Assert.Equal(["offered report", "running 7", "stopped 7: stopped on request"], _events);
        Assert.Empty(_persisted);
    }

    [Fact]
    public void Start_fails_immediately_if_no_client_offers_the_resource()
    {
        _table.HandleServeOffer(new ResourceServingClient("another"), 0, Time);

        Start(7);

        Assert.Equal("failed 7: no client on this node serves report", _events[^1]);
    }

    [Fact]
    public void Start_fails_without_a_lease_or_if_the_hold_cannot_be_persisted()
    {
        _table.HandleServeOffer(_client, 0, Time);
        _diskFailure = "the disk is full";
        Start(7);
        _diskFailure = null;
        AdvanceTime(LeaseMs);
        Start(8);

        Assert.Equal(
            ["offered report", "failed 7: the disk is full", "failed 8 on lease expiry: was not started: this node's lease has expired"],
            _events);
        Assert.Empty(TakeResponses(_client));
    }

    [Fact]
    public void Another_client_is_tried_after_one_does_not_respond()
    {
        _table.HandleServeOffer(_client, 0, Time);
        _table.HandleServeOffer(_standbyClient, 0, Time);
        Start(7);
        AdvanceTime(LeaseMs + MarginMs);
        RenewLease();

        Start(8);

        Assert.Equal(["start 8"], TakeResponses(_standbyClient));
    }

    [Fact]
    public void Standby_client_takes_over_only_after_the_granted_time_plus_a_fifth_of_a_lease()
    {
        _table.HandleServeOffer(_client, 0, Time);
        _table.HandleServeOffer(_standbyClient, 0, Time);
        Start(7);
        RequestLeaseRenewal(_client, 7);
        _table.RemoveClient(_client);

        AdvanceTime(LeaseMs + MarginMs - 1);
        RenewLease();
        Assert.Equal((_now + 1) * Millisecond, _table.NextDeadline(Time));
        Assert.DoesNotContain(_events, line => line.StartsWith("failed", StringComparison.Ordinal));
        AdvanceTime(1);

        Assert.Equal("failed 7: its client disconnected or timed out", _events[^1]);
        Assert.Null(_table.NextDeadline(Time));
        Start(8);
        Assert.Equal(["start 8"], TakeResponses(_standbyClient));
    }

    [Fact]
    public void Expired_grant_is_not_revived_by_a_lease_renewal()
    {
        _table.HandleServeOffer(_client, 0, Time);
        Start(7);
        RequestLeaseRenewal(_client, 7);
        AdvanceTime(LeaseMs);
        RenewLease();
        RequestLeaseRenewal(_client, 7);
        _table.HandleEnded(_client, new ServeEnded { Hold = 7, OutOfTime = true }, Time);

        Assert.Equal("stop 7", TakeResponses(_client)[^1]);
        Assert.Equal("failed 7 on lease expiry: its client stopped it", _events[^1]);
    }

    [Fact]
    public void Reconnected_client_keeps_its_hold()
    {
        _table.HandleServeOffer(_client, 0, Time);
        Start(7);
        _table.RemoveClient(_client);
        var reconnected = new ResourceServingClient("report");

        _table.HandleServeOffer(reconnected, 7, Time);
        RequestLeaseRenewal(reconnected, 7, sent: 1);

        Assert.Equal(["time 7 sent 1: 900, 1000"], TakeResponses(reconnected));
        Assert.Equal("running 7", _events[^1]);
        Assert.Single(_events, "offered report");   // an offer clears failures, so it is reported for a new client but not for a reconnect
    }

    [Fact]
    public void Restarted_daemon_waits_for_persisted_holds_until_the_previous_lease_has_expired()
    {
        _table.HandleServeOffer(_client, 0, Time);
        Start(7);
        var before = _leaseEnd;

        _table = new ConsumerResourceTable(this, _persisted, before * Millisecond);
        AdvanceTime(LeaseMs / 2);
        RenewLease();
        Assert.Equal((before + MarginMs) * Millisecond, _table.NextDeadline(Time));
        var reconnected = new ResourceServingClient("report");
        _table.HandleServeOffer(reconnected, 7, Time);
        RequestLeaseRenewal(reconnected, 7, sent: 1);
        _table.AdoptRecoveredResources();
        RequestLeaseRenewal(reconnected, 7, sent: 2);
        // The granted time is extended only after the node has adopted the resource.
        Assert.Equal(["time 7 sent 1: 400, 500", "time 7 sent 2: 900, 1000"], TakeResponses(reconnected));

        _table = new ConsumerResourceTable(this, _persisted, before * Millisecond);
        AdvanceTime((LeaseMs / 2) + MarginMs);
        Assert.Equal("failed 7: its client disconnected or timed out", _events[^1]);
        Assert.Empty(_persisted);
    }

    [Fact]
    public void Client_that_exceeds_the_stop_timeout_gets_no_more_time()
    {
        _table.HandleServeOffer(_client, 0, Time);
        Start(7, stopTimeout: 300);
        Stop(7);
        AdvanceTime(200);
        RenewLease();
        RequestLeaseRenewal(_client, 7);
        Stop(7);   // repeating the stop command does not restart the timeout
        AdvanceTime(100);
        RenewLease();
        RequestLeaseRenewal(_client, 7);
        Assert.Equal(["start 7", "stop 7", "time 7 sent 0: 900, 1000", "time 7 sent 0: 800, 900"], TakeResponses(_client));

        AdvanceTime(900 + MarginMs);

        Assert.Equal("stopped 7: stopped on request; its client did not confirm the stop, and its granted time has expired", _events[^1]);
    }

    [Fact]
    public void Failure_carries_the_clients_reason_and_another_client_is_tried_first()
    {
        _table.HandleServeOffer(_client, 0, Time);
        _table.HandleServeOffer(_standbyClient, 0, Time);
        Start(7);
        _table.HandleEnded(_client, new ServeEnded { Hold = 7, Failed = true, Reason = "the database\nis away" }, Time);
        Start(8);
        _table.HandleEnded(_standbyClient, new ServeEnded { Hold = 8, Withdraws = true }, Time);
        Start(9);

        Assert.Equal(["offered report", "offered report", "failed 7: the database is away", "stopped 8: its client stopped it"], _events);
        Assert.Equal(["start 7", "start 9"], TakeResponses(_client));
    }

    [Fact]
    public void Newer_start_waits_until_the_earlier_hold_has_ended()
    {
        _table.HandleServeOffer(_client, 0, Time);
        Start(7);
        Start(8);
        Assert.Equal(["start 7", "stop 7"], TakeResponses(_client));

        _table.HandleEnded(_client, new ServeEnded { Hold = 7 }, Time);

        Assert.Equal(["start 8"], TakeResponses(_client));
        Assert.Equal("stopped 7: replaced by a newer start", _events[^1]);
        Assert.Equal([8UL], _persisted.Select(record => record.Hold));
    }

    [Fact]
    public void Unknown_hold_is_reported_as_stopped_and_a_client_that_claims_it_must_stop()
    {
        Stop(7);
        _table.HandleServeOffer(_client, 7, Time);
        RequestLeaseRenewal(_client, 8);

        Assert.Equal(["stopped 7: not running on this node"], _events);
        Assert.Equal(["stop 7", "stop 8"], TakeResponses(_client));
    }

    string? IConsumerEffects.Persist(IReadOnlyList<ConsumerRecord> holds)
    {
        if (_diskFailure is null) _persisted = holds;
        return _diskFailure;
    }

    void IConsumerEffects.NotifyNode(KeeperEvent keeperEvent) => _events.Add(keeperEvent switch
    {
        KeeperEvent.Running running => $"running {running.StartNumber}",
        KeeperEvent.Stopped stopped =>
            $"{(stopped.Failed ? "failed" : "stopped")} {stopped.StartNumber}"
            + $"{(stopped.LeaseEnded ? " on lease expiry" : "")}: {stopped.Reason}",
        _ => $"{keeperEvent}",
    });

    void IConsumerEffects.OnOffered(string name) => _events.Add($"offered {name}");

    private void Start(ulong hold, long stopTimeout = 60_000) =>
        _table.Start(new KeeperCommand.Start("report", hold, "consumer", "{}", stopTimeout), Time);

    private void Stop(ulong hold) => _table.Stop(new KeeperCommand.Stop("report", hold), Time);

    private void RequestLeaseRenewal(ResourceServingClient client, ulong hold, ulong sent = 0) =>
        _table.HandleRenewalRequest(client, new ServeAsk { Hold = hold, Sent = sent }, Time);

    private void RenewLease() => _leaseEnd = _now + LeaseMs;

    private void AdvanceTime(long time)
    {
        _now += time;
        _table.Tick(Time);
    }

    private static List<string> TakeResponses(ResourceServingClient client)
    {
        List<string> responses = [];
        while (client.Responses.TryRead(out var response))
        {
            responses.Add(response.MessageCase switch
            {
                ServeResponse.MessageOneofCase.Start => $"start {response.Start.Hold}",
                ServeResponse.MessageOneofCase.Stop => $"stop {response.Stop.Hold}",
                _ => $"time {response.Time.Hold} sent {response.Time.Sent}: {response.Time.RunMs}, {response.Time.EndMs}",
            });
        }

        return responses;
    }
}
