using Membership.Daemon.Problems;
using Membership.Failover;
using static Membership.Daemon.Tests.Problems.ProblemFactsBuilder;
using ProblemLevel = Membership.V1.ProblemLevel;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests the problems of failing weighted probes. The resource runs on n1.</summary>
public sealed class WeightedProbeProblemsTests
{
    private const string Alive = "/usr/bin/pgrep -x haproxy", Gateway = "/usr/bin/ping 10.0.0.254";

    [Fact]
    public void Service_that_is_dead_everywhere_is_a_warning_for_the_owner_and_a_note_for_the_standby() =>
        Assert.Equal(
            [
                ("web", ProblemLevel.Warning, "web may not be serving: it runs on n1, where its probe /usr/bin/pgrep fails."),
                ("web:n2", ProblemLevel.Note, "web: its probe /usr/bin/pgrep fails on n2."),
            ],
            Detect(CreateResource([Alive], (1, Alive), (2, Alive))).Select(static each => (each.Subject, each.Level, each.Text)));

    [Fact]
    public void One_of_two_probes_that_fails_on_the_owner_is_a_note()
    {
        var problem = Assert.Single(Detect(CreateResource([Alive, Gateway], (1, Gateway))));

        Assert.Equal((ProblemLevel.Note, "web: its probe 2 (/usr/bin/ping) fails on n1."), (problem.Level, problem.Text));
    }

    [Fact]
    public void Required_probe_that_passes_does_not_hide_the_warning()
    {
        var required = new ResourceProbe(["/bin/true"]) { Weight = ResourceProbe.RequiredWeight }.ToString();

        Assert.Equal(ProblemLevel.Warning, Assert.Single(Detect(CreateResource([required, Alive], (1, Alive)))).Level);
    }

    [Fact]
    public void Warning_waits_until_the_probe_could_have_recovered_after_a_move() =>
        Assert.Equal(TimeSpan.FromSeconds(9), Assert.Single(Detect(CreateResource([Alive], (1, Alive)))).ListedAfter);

    [Fact]
    public void Stopped_held_or_starting_resource_has_no_problem()
    {
        var failing = CreateResource([Alive], (1, Alive), (2, Alive));

        Assert.Empty(Detect(failing with { IsStopped = true }));
        Assert.Empty(Detect(failing with { IsHeld = true }));
        Assert.Empty(Detect(failing with { State = ResourceState.Starting }));
    }

    [Fact]
    public void Node_that_may_not_run_the_resource_is_not_reported()
    {
        var failing = CreateResource([Alive], (2, Alive));

        Assert.Empty(Detect(failing with { Spec = failing.Spec with { Only = [NodeIdAt(0)] } }));
    }

    private static ResourceStatus CreateResource(string[] probes, params (int Node, string Probe)[] failed)
    {
        var web = CreateResourceStatus(ResourceState.Running);
        return web with
        {
            Spec = web.Spec with { Probes = probes },
            FailedWeightedProbes = [.. failed.Select(static each => (NodeIdAt(each.Node - 1), each.Probe))],
        };
    }

    private static IEnumerable<Problem> Detect(ResourceStatus resource) =>
        new ProblemFactsBuilder(2) { Resources = CreateFailoverState(resource) }.DetectProblems()
            .Where(static problem => problem.Kind == ProblemKind.WeightedProbesFail);
}
