using Membership.Configuration;
using Membership.Daemon.Alerts;
using Membership.V1;

namespace Membership.Daemon.Tests.Alerts;

/// <summary>Tests what the receivers get while a service keeps failing, or a node is absent.</summary>
public sealed class IncidentTests
{
    private readonly AlertCluster _cluster = new(1, 2, 3);
    private readonly FailingServices _services;

    public IncidentTests() => _services = new FailingServices(_cluster);

    private List<AlertEvent> Events => [.. _cluster.Attempts.SelectMany(static each => each.Events)];

    [Fact]
    public void Crash_loop_is_its_beginning_its_rises_and_its_end()
    {
        _services.Crash(runSeconds: 3, forSeconds: 600);
        _cluster.Run(seconds: 60);

        Assert.Equal(
            [
                "web: job failed on n1", "web: job-ip moved from n1 to n2; job moved from n1 to n2", "web: job is unstable (warning)",
                "web: job is down (critical)", $"web: job has recovered on {_services.Node}",
            ],
            _cluster.Subjects.Select(static (subject, index) => index == 4 ? subject.Split(';')[0] : subject));
        Assert.All(Events, static each => Assert.Equal("service:job", each.Incident));
        Assert.Equal(ListProblems(AlertKinds.ProblemBegan), ListProblems(AlertKinds.ProblemEnded));
        Assert.Contains("resource-down:job-ip", ListProblems(AlertKinds.ProblemBegan));
    }

    [Fact]
    public void Ten_minutes_of_crashes_at_any_rate_send_at_most_five_messages() => Assert.All(Enumerable.Range(1, 80), static step =>
    {
        var cluster = new AlertCluster(1, 2);
        new FailingServices(cluster).Crash(runSeconds: step < 40 ? step : (step - 35) * 10, forSeconds: 600);
        cluster.Run(seconds: 700);

        Assert.InRange(cluster.Attempts.Count, 2, 5);
        Assert.StartsWith("web: job has recovered on", cluster.Subjects.Last(), StringComparison.Ordinal);
    });

    [Fact]
    public void Receiver_of_moves_gets_the_first_and_the_last()
    {
        foreach (var node in (int[])[1, 2, 3]) _cluster[node].Receivers = [AlertCluster.Ops with { Events = [AlertKinds.ResourceMoved] }];
        _services.Crash(runSeconds: 3, forSeconds: 24);
        _cluster.Run(seconds: 60);

        Assert.Equal(
            [
                "n1: job-ip moved from n1 to n2", "n1: job moved from n1 to n2",
                "n1: job-ip moved from n2 to n3", "n1: job moved from n2 to n3",
            ],
            _cluster.Delivered);
    }

    [Fact]
    public void Last_move_outlives_a_rolling_restart()
    {
        _services.Crash(runSeconds: 60, forSeconds: 480);
        foreach (var node in (int[])[1, 2, 3])
        {
            _cluster.Restart(node);
            _cluster.MoveToSide(0, node);
            _cluster.Run(seconds: 5);
        }

        _cluster.Run(seconds: 700);

        Assert.Equal(["n2", "n3"], ListMoves());
        Assert.Single(Events, static each => each.Kind == AlertKinds.IncidentEnded);
    }

    [Fact]
    public void Moves_by_an_operator_or_from_an_absent_node_are_sent_at_once()
    {
        _services.Crash(runSeconds: 3, forSeconds: 24);

        _services.Move("n1", hasOutsideCause: true);
        _services.Move("n2", orderedTo: "n2");
        _cluster.Run(seconds: 1);
        _services.Move("n3");
        _services.Move("n2");
        _cluster.Run(seconds: 1);
        _cluster.Facts = _cluster.Facts with { Absent = ["n2"] };
        _services.Move("n1");
        _cluster.Run(seconds: 20);

        Assert.Equal(["n2", "n1", "n2", "n1"], ListMoves());
    }

    [Fact]
    public void Single_failure_withholds_no_move()
    {
        _services.Fail();
        _services.Move("n2");
        _cluster.Run(seconds: 1);
        _services.Move("n1");
        _cluster.Run(seconds: 6);

        Assert.Equal(["n2", "n1"], ListMoves());
    }

    [Fact]
    public void Failures_of_a_non_critical_member_withhold_no_move()
    {
        _services.SetNonCritical();
        _services.Crash(runSeconds: 3, forSeconds: 36);
        _cluster.Run(seconds: 6);

        Assert.Equal(["n2", "n3", "n1"], ListMoves());
    }

    [Fact]
    public void Failures_of_other_services_and_fencings_are_sent_at_once()
    {
        _services.Crash(runSeconds: 3, forSeconds: 400);
        _cluster.Attempts.Clear();

        _services.Fail("db");
        _services.Fail("job-ip");
        _cluster.Observe(new AlertEvent(AlertKinds.NodeFenced, "fenced", default, "n3", "n3 is off"));
        _cluster.Run(seconds: 6);

        Assert.Equal(["db", "job-ip", "n3"], Events.Select(static each => each.About));
    }

    [Fact]
    public void Failure_after_the_recovery_is_a_new_incident()
    {
        for (var i = 0; i < 2; i++)
        {
            _services.Fail();
            _cluster.Run(seconds: 700);
        }

        string[] incident = ["web: job failed on n1", "web: job has recovered on n1"];
        Assert.Equal([.. incident, .. incident], _cluster.Subjects);
        Assert.Distinct(Events.Select(static each => each.GetId("web")));
    }

    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 2)]
    public void Bursts_of_crashes_do_not_keep_opening_incidents(bool isDownInEach, int count)
    {
        for (var i = 0; i < 10; i++)
        {
            _services.Crash(runSeconds: 3, forSeconds: 6);
            if (isDownInEach) _services.List("resource-down", ProblemLevel.Critical);
            _services.SetRunning(!isDownInEach);
            _cluster.Run(seconds: 35);
            _services.List(null);
            _services.SetRunning(true);
            _cluster.Run(seconds: 45);
        }

        _cluster.Run(seconds: 600);

        Assert.Equal(count, Events.Count(static each => each.Kind == AlertKinds.IncidentEnded));
    }

    [Fact]
    public void Hold_does_not_end_the_incident_of_a_service_that_is_down()
    {
        _services.Crash(runSeconds: 3, forSeconds: 400);
        _cluster.Attempts.Clear();

        _services.SetRunning(false);
        _services.List("resource-held-faulty");
        _cluster.Run(seconds: 1000);

        Assert.Empty(_cluster.Attempts);
    }

    [Fact]
    public void Move_across_a_power_failure_of_all_nodes_is_sent_once()
    {
        _services.Crash(runSeconds: 3, forSeconds: 24);
        _services.List(null);
        _cluster.Run(seconds: 15);

        _cluster.CyclePower();
        _cluster.Run(seconds: 700);

        Assert.Equal(["n2", "n3"], ListMoves());
        Assert.DoesNotContain(Events, static each => each.About == "db");
    }

    [Fact]
    public void Node_that_returns_does_not_repeat_a_move_that_it_has_missed()
    {
        _cluster.Run(seconds: 1);
        var stored = _cluster[1].Planner.Unended;
        _cluster.Stop(1);
        _services.Move("n2", hasOutsideCause: true);
        _cluster.Run(seconds: 1000);

        _cluster.Start(1);
        _cluster[1].Stored = stored;
        _cluster.Run(seconds: 700);

        Assert.Equal(["n2"], ListMoves());
    }

    [Fact]
    public void What_an_isolated_node_could_not_send_is_not_open_after_its_return()
    {
        var (cluster, present) = (new AlertCluster(1) { Answer = static (_, _) => false, IsQuorate = false }, _cluster.Facts);
        cluster.Facts = present with { Members = ["n1"], Absent = ["n2", "n3"] };
        foreach (var node in (string[])["n2", "n3"]) cluster.Observe(new AlertEvent(AlertKinds.NodeLost, node, default, node, "lost"));
        foreach (var id in (string[])["no-quorum:web", "alert-failing:ops"])
            cluster.Problems.Add(new() { Id = id, Level = ProblemLevel.Warning });
        cluster.Run(seconds: 60);
        Assert.Equal(4, cluster.Attempts[^1].Open.Count);

        (cluster.Answer, cluster.IsQuorate) = (static (_, _) => true, true);
        cluster.Facts = present with { Members = ["n1", "n2"], Absent = ["n3"] };
        cluster.Problems.RemoveAt(0);
        cluster.Run(seconds: 20);

        Assert.Equal(["node:n3"], cluster.Attempts.First(static each => each.IsAccepted).Open.Select(static each => each.Incident));
    }

    [Fact]
    public void Service_that_an_operator_stops_has_not_recovered()
    {
        _services.Fail();
        _cluster.Run(seconds: 100);

        _services.SetRunning(false);
        _cluster.Run(seconds: 25);
        Assert.Single(_cluster.Attempts);
        _cluster.Run(seconds: 15);

        Assert.Equal((AlertKinds.IncidentEnded, null), (Events[^1].Kind, Events[^1].Node));
        Assert.DoesNotContain("recovered", Events[^1].Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Nothing_recovers_without_quorum()
    {
        _services.Crash(runSeconds: 3, forSeconds: 6);
        _cluster.IsQuorate = false;
        _cluster.Run(seconds: 1000);

        Assert.Equal(["web: job failed on n1"], _cluster.Subjects);
    }

    [Fact]
    public void Successor_and_restarted_sender_continue_the_incident()
    {
        _services.Crash(runSeconds: 3, forSeconds: 400);
        _cluster.Attempts.Clear();

        _cluster.Start(1);
        _cluster.MoveToSide(0, 1);
        _cluster.Run(seconds: 2);
        _services.Crash(runSeconds: 3, forSeconds: 400);
        _cluster.Run(seconds: 700);

        Assert.Equal((2, AlertKinds.IncidentEnded), (Assert.Single(_cluster.Attempts).Node, Events[0].Kind));
    }

    [Fact]
    public void Incident_ends_after_a_power_failure_of_all_nodes()
    {
        _services.Crash(runSeconds: 3, forSeconds: 400);
        _services.List(null);

        _cluster.CyclePower();
        _cluster.Run(seconds: 700);

        Assert.Equal($"web: job has recovered on {_services.Node}", _cluster.Subjects.Last());
        Assert.Equal(ListProblems(AlertKinds.ProblemBegan), ListProblems(AlertKinds.ProblemEnded));
        Assert.Equal((0, 0), (_cluster[1].Planner.Unended.Episodes.Count, _cluster[1].Planner.Unended.EventEpisodes.Count));
    }

    [Fact]
    public void Problem_that_outlasts_a_power_failure_does_not_end()
    {
        _services.List("resource-down", ProblemLevel.Critical);
        _cluster.Run(seconds: 100);

        _cluster.CyclePower();
        _cluster.Run(seconds: 700);

        Assert.Equal(["web: job is down (critical)", "web: job is down (critical)"], _cluster.Subjects);
    }

    [Fact]
    public void Loss_of_a_node_lasts_until_it_is_back()
    {
        var present = _cluster.Facts;
        _cluster.Facts = present with { Members = ["n1", "n2"], Absent = ["n3"] };
        _cluster.Observe(new AlertEvent(AlertKinds.NodeLost, "lost", default, "n3", "n3 is lost"));
        _cluster.Problems.Add(new Problem { Id = "node-lost:n3", Level = ProblemLevel.Warning });
        _cluster.Run(seconds: 1000);

        _cluster.Facts = present;
        _cluster.Problems.Clear();
        _cluster.Run(seconds: 60);

        Assert.Equal(["web: n3 is lost", "web: n3 is missing (warning)", "web: n3 is back"], _cluster.Subjects);
        Assert.Equal(["node-lost:n3"], ListProblems(AlertKinds.ProblemEnded));
    }

    [Fact]
    public void Every_member_repeats_an_open_incident_to_alertmanager_each_minute()
    {
        var target = new AlertTarget.Webhook("http://monitor", new Dictionary<string, string>()) { Format = AlertFormat.Alertmanager };
        foreach (var node in (int[])[1, 2, 3]) _cluster[node].Receivers = [AlertCluster.Ops with { Target = target }];
        _services.Fail();

        _cluster.Run(seconds: 1000);

        var repeats = _cluster.Attempts.FindAll(static each => each.Events.Count == 0);
        Assert.All((int[])[1, 2, 3], node => Assert.InRange(repeats.Count(each => each.Node == node), 4, 5));
        Assert.All(repeats, static each => Assert.Equal("service:job", Assert.Single(each.Open).Incident));
        Assert.Equal(AlertKinds.IncidentEnded, Assert.Single(_cluster.Attempts[^1].Events).Kind);
    }

    private IEnumerable<string?> ListProblems(string kind) => Events.Where(each => each.Kind == kind).Select(each => each.Problem).Order();

    private IEnumerable<string?> ListMoves() =>
        Events.Where(static each => each is { Kind: AlertKinds.ResourceMoved, About: "job" }).Select(static each => each.Node);
}
