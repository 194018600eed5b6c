using Membership.Daemon.Resources.Consumers;
using Membership.KeeperContract;
using Membership.V1;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests clients that serve the consumer resource "report" on one node with a lease of one second. All times are in milliseconds.</summary>
public sealed class ConsumerTableTests : IConsumerEffects
{
    private const long Millisecond = 1_000_000;
    private const long Lease = 1000;
    private const long Margin = Lease / 5;

    private readonly List<string> _said = [];
    private readonly ConsumerClient _program = new("report");
    private readonly ConsumerClient _spare = new("report");
    private IReadOnlyList<ConsumerRecord> _recorded = [];
    private string? _diskFailure;
    private long _now = 5000;
    private long _until;
    private ConsumerTable _table;

    public ConsumerTableTests()
    {
        _until = _now + Lease;
        _table = new ConsumerTable(this, [], 0);
    }

    private ConsumerTime Time => new(_until * Millisecond, _now * Millisecond, Lease * Millisecond);

    [Fact]
    public void A_program_is_told_to_start_gets_its_time_from_the_lease_and_stops_when_asked()
    {
        _table.Offer(_program, 0, Time);
        Start(7);
        Ask(_program, 7, sent: 42);
        _table.HandleStarted(_program, new ServeStarted { Hold = 7 });
        Renew();
        Pass(100);
        Ask(_program, 7, sent: 43);
        Stop(7);
        _table.HandleEnded(_program, new ServeEnded { Hold = 7 }, Time);

        Assert.Equal(["start 7", "time 7 sent 42: 900, 1000", "time 7 sent 43: 800, 900", "stop 7"], Told(_program));
        Assert.Equal(["offered report", "running 7", "stopped 7: stopped on request"], _said);
        Assert.Empty(_recorded);
    }

    [Fact]
    public void Where_no_program_offers_itself_a_start_fails_at_once()
    {
        _table.Offer(new ConsumerClient("another"), 0, Time);

        Start(7);

        Assert.Equal("failed 7: no client on this node serves report", _said[^1]);
    }

    [Fact]
    public void Nothing_starts_without_a_lease_or_unless_a_later_daemon_can_know_of_it()
    {
        _table.Offer(_program, 0, Time);
        _diskFailure = "the disk is full";
        Start(7);
        _diskFailure = null;
        Pass(Lease);
        Start(8);

        Assert.Equal(["offered report", "failed 7: the disk is full", "failed 8 on lease expiry: was not started: this node's lease has expired"], _said);
        Assert.Empty(Told(_program));
    }

    [Fact]
    public void After_a_program_that_does_not_answer_another_one_is_tried()
    {
        _table.Offer(_program, 0, Time);
        _table.Offer(_spare, 0, Time);
        Start(7);
        Pass(Lease + Margin);
        Renew();

        Start(8);

        Assert.Equal(["start 8"], Told(_spare));
    }

    [Fact]
    public void A_program_that_is_gone_may_go_on_for_its_time_and_a_fifth_of_a_lease_then_its_spare_takes_over()
    {
        _table.Offer(_program, 0, Time);
        _table.Offer(_spare, 0, Time);
        Start(7);
        Ask(_program, 7);
        _table.RemoveClient(_program);

        Pass(Lease + Margin - 1);
        Renew();
        Assert.Equal((_now + 1) * Millisecond, _table.NextDeadline(Time));
        Assert.DoesNotContain(_said, said => said.StartsWith("failed", StringComparison.Ordinal));
        Pass(1);

        Assert.Equal("failed 7: its client disconnected or timed out", _said[^1]);
        Assert.Null(_table.NextDeadline(Time));
        Start(8);
        Assert.Equal(["start 8"], Told(_spare));
    }

    [Fact]
    public void Time_that_has_run_out_does_not_come_back_with_the_lease()
    {
        _table.Offer(_program, 0, Time);
        Start(7);
        Ask(_program, 7);
        Pass(Lease);
        Renew();
        Ask(_program, 7);
        _table.HandleEnded(_program, new ServeEnded { Hold = 7, OutOfTime = true }, Time);

        Assert.Equal("stop 7", Told(_program)[^1]);
        Assert.Equal("failed 7 on lease expiry: its client stopped it", _said[^1]);
    }

    [Fact]
    public void A_program_whose_connection_was_lost_goes_on_with_what_it_has()
    {
        _table.Offer(_program, 0, Time);
        Start(7);
        _table.RemoveClient(_program);
        var back = new ConsumerClient("report");

        _table.Offer(back, 7, Time);
        Ask(back, 7, sent: 1);

        Assert.Equal(["time 7 sent 1: 900, 1000"], Told(back));
        Assert.Equal("running 7", _said[^1]);
        Assert.Single(_said, "offered report");   // an offer clears failures, so it is reported for a new client but not for a reconnect
    }

    [Fact]
    public void The_next_daemon_knows_what_programs_may_still_have_and_waits_for_them_until_the_last_lease_of_the_one_before_has_passed()
    {
        _table.Offer(_program, 0, Time);
        Start(7);
        var before = _until;

        _table = new ConsumerTable(this, _recorded, before * Millisecond);
        Pass(Lease / 2);
        Renew();
        Assert.Equal((before + Margin) * Millisecond, _table.NextDeadline(Time));
        var back = new ConsumerClient("report");
        _table.Offer(back, 7, Time);
        Ask(back, 7, sent: 1);
        _table.Adopt();
        Ask(back, 7, sent: 2);
        Assert.Equal(["time 7 sent 1: 400, 500", "time 7 sent 2: 900, 1000"], Told(back));   // the granted time is extended only after the node has adopted the resource

        _table = new ConsumerTable(this, _recorded, before * Millisecond);
        Pass((Lease / 2) + Margin);
        Assert.Equal("failed 7: its client disconnected or timed out", _said[^1]);
        Assert.Empty(_recorded);
    }

    [Fact]
    public void A_program_that_does_not_stop_in_time_gets_no_more_of_it()
    {
        _table.Offer(_program, 0, Time);
        Start(7, stopTimeout: 300);
        Stop(7);
        Pass(200);
        Renew();
        Ask(_program, 7);
        Stop(7);   // repeating the stop command does not restart the timeout
        Pass(100);
        Renew();
        Ask(_program, 7);
        Assert.Equal(["start 7", "stop 7", "time 7 sent 0: 900, 1000", "time 7 sent 0: 800, 900"], Told(_program));

        Pass(900 + Margin);

        Assert.Equal("stopped 7: stopped on request; its client did not confirm the stop, and its granted time has expired", _said[^1]);
    }

    [Fact]
    public void A_failure_has_the_reason_of_the_program_and_lets_another_one_try_first()
    {
        _table.Offer(_program, 0, Time);
        _table.Offer(_spare, 0, Time);
        Start(7);
        _table.HandleEnded(_program, new ServeEnded { Hold = 7, Failed = true, Reason = "the database\nis away" }, Time);
        Start(8);
        _table.HandleEnded(_spare, new ServeEnded { Hold = 8, Withdraws = true }, Time);
        Start(9);

        Assert.Equal(["offered report", "offered report", "failed 7: the database is away", "stopped 8: its client stopped it"], _said);
        Assert.Equal(["start 7", "start 9"], Told(_program));
    }

    [Fact]
    public void A_newer_start_waits_until_the_earlier_one_has_ended()
    {
        _table.Offer(_program, 0, Time);
        Start(7);
        Start(8);
        Assert.Equal(["start 7", "stop 7"], Told(_program));

        _table.HandleEnded(_program, new ServeEnded { Hold = 7 }, Time);

        Assert.Equal(["start 8"], Told(_program));
        Assert.Equal("stopped 7: replaced by a newer start", _said[^1]);
        Assert.Equal([8UL], _recorded.Select(record => record.Hold));
    }

    [Fact]
    public void What_nobody_has_is_stopped_already_and_who_thinks_he_has_it_is_told_so()
    {
        Stop(7);
        _table.Offer(_program, 7, Time);
        Ask(_program, 8);

        Assert.Equal(["stopped 7: not running on this node"], _said);
        Assert.Equal(["stop 7", "stop 8"], Told(_program));
    }

    string? IConsumerEffects.Persist(IReadOnlyList<ConsumerRecord> holds)
    {
        if (_diskFailure is null) _recorded = holds;
        return _diskFailure;
    }

    void IConsumerEffects.NotifyNode(KeeperEvent keeperEvent) => _said.Add(keeperEvent switch
    {
        KeeperEvent.Running running => $"running {running.Hold}",
        KeeperEvent.Stopped stopped => $"{(stopped.Failed ? "failed" : "stopped")} {stopped.Hold}{(stopped.LeaseEnded ? " on lease expiry" : "")}: {stopped.Reason}",
        _ => $"{keeperEvent}",
    });

    void IConsumerEffects.OnOffered(string name) => _said.Add($"offered {name}");

    private void Start(ulong hold, long stopTimeout = 60_000) => _table.Start(new KeeperCommand.Start("report", hold, "consumer", "{}", stopTimeout), Time);

    private void Stop(ulong hold) => _table.Stop(new KeeperCommand.Stop("report", hold), Time);

    private void Ask(ConsumerClient program, ulong hold, ulong sent = 0) => _table.Renew(program, new ServeAsk { Hold = hold, Sent = sent }, Time);

    private void Renew() => _until = _now + Lease;

    private void Pass(long time)
    {
        _now += time;
        _table.Tick(Time);
    }

    private static List<string> Told(ConsumerClient program)
    {
        List<string> told = [];
        while (program.Responses.TryRead(out var answer))
        {
            told.Add(answer.MessageCase switch
            {
                ServeResponse.MessageOneofCase.Start => $"start {answer.Start.Hold}",
                ServeResponse.MessageOneofCase.Stop => $"stop {answer.Stop.Hold}",
                _ => $"time {answer.Time.Hold} sent {answer.Time.Sent}: {answer.Time.RunMs}, {answer.Time.EndMs}",
            });
        }

        return told;
    }
}
