using Membership.KeeperContract;
using Membership.Quorum;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>Whether survivors must serve. From <see cref="StartsAlone"/> on, these are the named waits of guarantees.md.</summary>
public enum Verdict
{
    Serves,
    NoMajority,
    AllInStandby,
    DataIsElsewhere,
    StartsAlone,
    NoProof,
    MayLackWrites,
    WitnessVotedLast,
    StoppedCleanly,
    JustPromoted,
    WitnessRestarted,
}

/// <summary>Decides whether the survivors must serve. It reads the hosts and their history, and no table, status or reason code.</summary>
internal sealed class ServingOracle(SimulationRun run, ObservedHosts observed)
{
    /// <summary>The one resource that is neither exclusive nor tied to the database.</summary>
    public const string OrdinaryResource = "web";

    private bool IsPair => run.Quorum.Mode == QuorumMode.TwoNode;

    /// <summary>
    /// Returns <see cref="Verdict.Serves"/> if some partition must run the resource, and otherwise the best one's reason.
    /// </summary>
    public Verdict Judge(string resource)
    {
        var running = run.Hosts.Where(static host => host.IsRunning).ToLookup(host => observed[host].IsCut);
        var verdicts = running[true].Select(host => Judge([host], resource)).Append(Judge([.. running[false]], resource)).ToList();
        return verdicts.Contains(Verdict.Serves) ? Verdict.Serves : verdicts.Max();
    }

    private Verdict Judge(List<SimulatedHost> side, string resource)
    {
        var witnessVotes = run.Witness is not null && observed.IsWitnessUp && !side.Exists(host => observed[host].IsCut) ? 1 : 0;
        var isMajority = 2 * (side.Count + witnessVotes) > run.Hosts.Count + (int)run.Quorum.WitnessVotes;
        if (side.Count == 0 || !(IsPair || isMajority)) return Verdict.NoMajority;
        var able = side.FindAll(host => !observed[host].IsStandby);
        if (able.Count == 0) return Verdict.AllInStandby;
        if (observed.Database is not null && (able = able.FindAll(observed.HasAllWrites)).Count == 0) return Verdict.DataIsElsewhere;
        if (observed.MayWaitForAll(side)) return Verdict.StartsAlone;

        var absent = run.Hosts.Except(side).ToList();
        if (observed.Database is not null && JudgeCopies(able, absent) is var forCopies and not Verdict.Serves) return forCopies;
        var needsProof = IsPair || (resource != OrdinaryResource && observed.Database is null);
        return needsProof ? absent.Select(host => JudgeProof(observed[side[0]], host)).DefaultIfEmpty().Max() : Verdict.Serves;
    }

    private Verdict JudgeCopies(List<SimulatedHost> able, List<SimulatedHost> absent)
    {
        if (able.TrueForAll(host => observed[host].OutOfStep is not null))
            return able.Max(host => observed[host].OutOfStep.GetValueOrDefault());
        if (absent.Count == 0 || able is not [var only] || observed[only] is not { HasBeenSolePrimary: false } own) return Verdict.Serves;
        return own.WitnessVotedWithout || (IsPair && own.HasPausedSinceMeeting) ? Verdict.MayLackWrites
            : own.WitnessHasRestarted ? Verdict.WitnessRestarted
            : Verdict.Serves;
    }

    private Verdict JudgeProof(HostHistory survivor, SimulatedHost absent)
    {
        var other = observed[absent];
        var mayHaveActed = IsPair ? !other.LeftCleanly || survivor.HasPausedSinceMeeting : survivor.WitnessVotedWithout;
        if (!mayHaveActed && !other.WasOwner) return Verdict.Serves;
        return absent.PowerStatus switch
        {
            PowerStatus.Off => Verdict.Serves,
            PowerStatus.On when other.LeftCleanly => Verdict.StoppedCleanly,

            // Only the turns keep the nodes of a pair from fencing each other, and after a pause a daemon may not know when they began.
            PowerStatus.On => IsPair && !survivor.HasDaemonMetAll ? Verdict.NoProof : Verdict.Serves,
            _ when IsPair => Verdict.NoProof,
            _ when mayHaveActed => Verdict.WitnessVotedLast,
            _ => absent.HasWatchdog ? Verdict.Serves : Verdict.NoProof,
        };
    }
}
