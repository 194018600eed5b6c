using Membership.Configuration;
using Membership.Daemon.Alerts;

namespace Membership.Daemon.Tests.Alerts;

/// <summary>Tests who sends an event and when.</summary>
public sealed class AlertSendingTests
{
    private readonly AlertCluster _cluster = new(1, 2, 3);

    [Fact]
    public void One_member_sends_a_burst_once_as_one_message()
    {
        _cluster.Observe("a");
        _cluster.Run(seconds: 3);
        _cluster.Observe("b");
        _cluster.Run(seconds: 700);

        Assert.Equal(["n1: a", "n1: b"], _cluster.Delivered);
        Assert.Single(_cluster.Attempts);
        Assert.Equal(0, _cluster[2].DroppedCount);
    }

    [Fact]
    public void Successor_repeats_only_what_the_lost_sender_had_not_delivered()
    {
        _cluster.Observe("delivered");
        _cluster.Run(seconds: 30);
        _cluster.Answer = static (node, _) => node == 1 ? null : true;
        _cluster.Observe("in flight");
        _cluster.Run(seconds: 8);

        _cluster.Stop(1);
        _cluster.Run(seconds: 1);

        Assert.Equal(["n1: delivered", "n2: in flight"], _cluster.Delivered);
        Assert.Equal(_cluster.Attempts[1].Events[0].GetId("web"), _cluster.Attempts[2].Events[0].GetId("web"));
    }

    [Fact]
    public void Restarted_node_does_not_take_the_sending_back()
    {
        _cluster.Start(1);
        _cluster.Run(seconds: 2);

        _cluster.Observe("a");
        _cluster.Run(seconds: 300);

        Assert.Equal(["n2: a"], _cluster.Delivered);
    }

    [Fact]
    public void Next_member_takes_its_turn_if_the_first_cannot_deliver()
    {
        _cluster.Answer = static (node, _) => node != 1;
        _cluster.Observe("a");

        _cluster.Run(seconds: 59);
        Assert.Equal("refused", _cluster[1].Planner.Failures["ops"]);
        Assert.All(_cluster.Attempts, static attempt => Assert.Equal(1, attempt.Node));
        _cluster.Run(seconds: 5);

        Assert.Equal(["n2: a"], _cluster.Delivered);
        Assert.Empty(_cluster[1].Planner.Failures);
    }

    [Fact]
    public void Event_that_the_first_member_has_missed_is_sent_by_one_that_saw_it()
    {
        _cluster.Observe("a", 3);
        _cluster.Run(seconds: 300);

        Assert.Equal(["n3: a"], _cluster.Delivered);
    }

    [Fact]
    public void Each_partition_has_its_own_sender()
    {
        _cluster.MoveToSide(1, 1);
        _cluster.Observe("n1 is lost", 2, 3);
        _cluster.Observe("n1 lost contact", 1);
        _cluster.Run(seconds: 10);

        Assert.Equal(["n1: n1 lost contact", "n2: n1 is lost"], _cluster.Delivered);
    }

    [Fact]
    public void Member_without_the_receiver_has_no_turn()
    {
        _cluster[1].Receivers = [];
        _cluster[2].Receivers = [AlertCluster.Ops with { Name = "other", Events = [AlertKinds.NodeFenced] }];
        _cluster.Run(seconds: 2);

        _cluster.Observe("a");
        _cluster.Run(seconds: 6);

        Assert.Equal(["n3: a"], _cluster.Delivered);
    }

    [Fact]
    public void Retries_slow_down_and_end()
    {
        var cluster = new AlertCluster(1) { Answer = static (_, _) => false };
        cluster.Observe("a");

        cluster.Run(seconds: 3600);

        var times = cluster.Attempts.ConvertAll(static attempt => attempt.Second);
        Assert.Equal([3, 5, 9, 16, 16], times.Zip(times.Skip(1), static (before, after) => after - before).Take(5));
        Assert.InRange(times[^1] - times[0], 570, 600);
        Assert.Equal(1, cluster[1].DroppedCount);
        Assert.NotEmpty(cluster[1].Planner.Failures);
    }

    [Theory]
    [InlineData(200, 200)]
    [InlineData(86_400, 600)]
    public void All_members_honour_the_pause_that_a_receiver_asks_for(int askedSeconds, int seconds)
    {
        foreach (var node in (int[])[1, 2, 3]) _cluster[node].Receivers = [AlertCluster.Ops with { RetryFor = TimeSpan.FromHours(1) }];
        (_cluster.Answer, _cluster.RetryAfter) = ((_, _) => _cluster.Attempts.Count > 0, TimeSpan.FromSeconds(askedSeconds));
        _cluster.Observe("a");

        _cluster.Run(seconds: 1000);

        Assert.Equal([false, true], _cluster.Attempts.Select(static attempt => attempt.IsAccepted));
        Assert.InRange(_cluster.Attempts[1].Second - _cluster.Attempts[0].Second, seconds, seconds + 2);
    }

    [Fact]
    public void Test_that_succeeds_on_one_member_ends_the_pause_on_all()
    {
        (_cluster.Answer, _cluster.RetryAfter) = ((_, _) => _cluster.Attempts.Count > 0, TimeSpan.FromHours(1));
        _cluster.Observe("a");
        _cluster.Run(seconds: 20);

        _cluster[3].Planner.OnTestSucceeded("ops");
        _cluster.Run(seconds: 5);
        _cluster.Stop(1);
        _cluster.Stop(3);
        _cluster.Observe("b");
        _cluster.Run(seconds: 30);

        Assert.Equal(["n1: a", "n2: b"], _cluster.Delivered);
    }

    [Fact]
    public void Event_that_would_expire_during_a_pause_is_sent_before()
    {
        foreach (var node in (int[])[1, 2, 3]) _cluster[node].Receivers = [AlertCluster.Ops with { RetryFor = TimeSpan.FromMinutes(5) }];
        (_cluster.Answer, _cluster.RetryAfter) = ((_, _) => _cluster.Attempts.Count > 0, TimeSpan.FromHours(1));
        _cluster.Observe("a");
        _cluster.Run(seconds: 300);

        // The accepted message has ended the pause on the other members too.
        _cluster.Observe("b");
        _cluster.Run(seconds: 30);

        Assert.Equal(["n2: a", "n1: b"], _cluster.Delivered);
    }

    [Fact]
    public void Receipts_from_before_a_pause_do_not_end_it()
    {
        (_cluster.Answer, _cluster.RetryAfter) = ((_, _) => _cluster.Attempts.Count != 1, TimeSpan.FromMinutes(5));
        for (var i = 0; i <= AlertOutbox.BatchMax; i++) _cluster.Observe($"{i}");

        _cluster.Run(seconds: 280);

        Assert.Equal([true, false], _cluster.Attempts.Select(static attempt => attempt.IsAccepted));
    }

    [Fact]
    public void Flood_keeps_the_newest_events_and_is_split_into_messages()
    {
        for (var i = 0; i < AlertOutbox.PendingMax + 50; i++) _cluster.Observe($"{i}");
        _cluster.Run(seconds: 30);

        Assert.Equal(Enumerable.Range(50, AlertOutbox.PendingMax).Select(static i => $"n1: {i}"), _cluster.Delivered);
        Assert.All(_cluster.Attempts, static attempt => Assert.Equal(AlertOutbox.BatchMax, attempt.Events.Count));
        Assert.Equal(50, _cluster[1].DroppedCount);
    }

    [Fact]
    public void Steady_stream_of_events_makes_at_most_four_messages_a_minute()
    {
        for (var i = 0; i < 120; i++)
        {
            _cluster.Observe($"{i}");
            _cluster.Run(seconds: 1);
        }

        Assert.Equal(8, _cluster.Attempts.Count);
    }

    [Fact]
    public void Hung_receiver_does_not_delay_another()
    {
        var cluster = new AlertCluster(1) { Answer = static (_, receiver) => receiver == "hung" ? null : true };
        cluster[1].Receivers = [AlertCluster.Ops with { Name = "hung" }, AlertCluster.Ops];

        foreach (var text in new[] { "a", "b" })
        {
            cluster.Observe(text);
            cluster.Run(seconds: 25);
        }

        Assert.Equal(["n1: a", "n1: b"], cluster.Delivered);
        Assert.Single(cluster.Attempts, static attempt => attempt.Receiver == "hung");
    }

    [Fact]
    public void Corrected_receiver_gets_the_events_that_were_waiting()
    {
        _cluster.Answer = static (_, _) => false;
        _cluster.Observe("a");
        _cluster.Run(seconds: 20);

        _cluster[1].Receivers = [AlertCluster.Ops with { Target = new AlertTarget.Mail(["ops"]) }];
        _cluster.Answer = static (_, _) => true;
        _cluster.Run(seconds: 16);

        Assert.Equal(["n1: a"], _cluster.Delivered);
        Assert.Empty(_cluster[1].Planner.Failures);
    }
}
