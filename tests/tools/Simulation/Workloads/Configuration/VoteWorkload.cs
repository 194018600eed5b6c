using Membership.Quorum;
using Membership.Simulation.Runs;

namespace Membership.Simulation.Workloads;

/// <summary>Operators change the votes and the expected votes. The exclusive times of two partitions must never overlap (I31).</summary>
internal sealed class VoteWorkload(SimulationRun run) : Workload(run)
{
    public override void Prepare() => Faults.Favour("partition", "isolate", "crash", "crash-all", "lose-state", "pause", "disk-failure");

    public override void BeginFaults()
    {
        Schedule.Every("set-votes", 0.5, 10, share: 1, step =>
            step.Console().ChangeQuorum(new QuorumChange.SetVotes(step.Host().Id, (ulong)step.Count("votes", 0, 3))));

        // Without quorum, this command would assert that the other nodes are down.
        Schedule.Every("set-expected", 3, 40, share: 0.7, step =>
        {
            if (step.Console() is { Node.Quorum.IsQuorate: true } console)
                console.ChangeQuorum(new QuorumChange.SetExpectedVotes((ulong)step.Count("votes", 1, 2 * Hosts.Count)));
        });
    }
}
