using Xunit;

namespace Membership.Partitions.Engine;

public sealed class CoyoteRunTests
{
    [Fact]
    public void Iteration_that_reaches_the_step_bound_fails_and_its_trace_replays_the_same_history()
    {
        const uint StepsMax = 4000;
        var topology = new Topology(NodeCount: 3);

        var run = CoyoteRun.Execute(topology, CoyoteRun.Configure(StepsMax).WithRandomStrategy().WithRandomGeneratorSeed(1));
        var replay = CoyoteRun.Execute(topology, CoyoteRun.Configure(StepsMax).WithReproducibleTrace(run.Trace));

        Assert.Contains("steps bound", run.Bug, StringComparison.Ordinal);
        Assert.Contains("installs view", run.History.Format(int.MaxValue), StringComparison.Ordinal);
        Assert.Equal((run.Bug, run.History.Format(int.MaxValue)), (replay.Bug, replay.History.Format(int.MaxValue)));
    }

    [Fact]
    public void Replay_of_a_trace_that_does_not_fit_fails()
    {
        var run = CoyoteRun.Execute(new Topology(NodeCount: 3), CoyoteRun.Configure(500).WithRandomStrategy().WithRandomGeneratorSeed(1));

        var replay = CoyoteRun.Execute(new Topology(NodeCount: 5), CoyoteRun.Configure().WithReproducibleTrace(run.Trace));

        Assert.Equal(CoyoteRun.EndedEarly, replay.Bug);
    }
}
