using Membership.Explorer;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Exploration.Cluster.Services;

/// <summary>Suites in which a replicated database loses its primary, its data or its records, in every quorum mode.</summary>
internal static class CopySuites
{
    private const string Safety = "I63: no primary opens or acknowledges a write without all writes that were acknowledged before";
    private const string Liveness = "there is one primary, every copy is in sync, and writes are acknowledged (I64)";
    private const int SeedCount = 64;
    private const int FaultCount = 6;
    private const int StepsPerFault = 8;

    public static IEnumerable<ClusterSuite> All =>
    [
        new("in-sync-failover", Safety, Liveness, CreateState, run =>
            Play(run, isDestructive: false, static scenario => scenario.ExpectFailover())),
        new("in-sync-restart", "I82: a restart stops one copy at a time, the primary last", Liveness, CreateState, run =>
            Play(run, isDestructive: false, static scenario => scenario.ExpectRollingRestart())),
        new("in-sync-damage", "I112: a copy whose log comes back shorter does not open", Liveness, CreateState, run =>
            Play(run, isDestructive: false, static scenario => scenario.DamageLog())),
        new("in-sync-lost-end", "I115: the only copy with acknowledged writes is not rewound", Liveness, CreateState, run =>
            Play(run, isDestructive: false, static scenario => scenario.LoseEndOfLogs())),
        new("in-sync-faults", Safety, Liveness, CreateState, run => Play(run, run.Choose(), scenario =>
        {
            for (var i = 0; i < FaultCount; i++)
            {
                scenario.Disturb();
                run.Explore(StepsPerFault);
            }
        })),
    ];

    private static void Play(ClusterIteration run, bool isDestructive, Action<CopyScenario> faults)
    {
        var scenario = new CopyScenario(run.World, run.Choose, run.AdvanceTime, action => run.RunNow(action))
        {
            IsDestructive = isDestructive,
        };
        try
        {
            scenario.Boot();
            faults(scenario);
            scenario.Recover();
            run.HealAndAwaitConvergence();
        }
        catch (InvariantViolationException violation)
        {
            // A ring that does not converge is the more basic fault, so it is reported first.
            if (violation.Id == "I64") run.HealAndAwaitConvergence();
            run.Assert(false, $"{violation.Id}: {violation.Message}");
        }
    }

    private static InitialClusterState CreateState(IExploration exploration)
    {
        var options = CopyScenario.AddDatabase(QuorumSetups.All[Choose(QuorumSetups.All.Count)], Choose);
        return new ClusterTemplate { Options = options, IsRingFormed = false, Seed = (ulong)Choose(SeedCount) }.CreateState();

        int Choose(int end) => end == 1 ? 0 : exploration.NextInteger(end);
    }
}
