using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

internal sealed class StayedDownCheck(SimulationRun run, ObservedHosts observed, LastingSteps steps, ReplicatedDatabase database)
{
    public void Play() => _ = (run, observed, steps, database);
}
