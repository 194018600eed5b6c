using Membership.Daemon.Configuration;
using Membership.Daemon.Counting;
using Membership.Daemon.Reconfiguration;
using Membership.Daemon.Resources;
using Membership.Daemon.Views;

namespace Membership.Daemon.Problems;

/// <summary>Collects a <see cref="ProblemFacts"/> snapshot from the daemon's components.</summary>
/// <param name="self">The configuration of the local node.</param>
/// <param name="configuration">The active configuration.</param>
/// <param name="status">Fetches a snapshot from the ring thread.</param>
/// <param name="verdicts">Provides the quorum state.</param>
/// <param name="resources">Provides the state of the resources and of the local keeper.</param>
/// <param name="process">Samples measurements of this process.</param>
/// <param name="machine">Collects facts about this host.</param>
/// <param name="sentences">Formats quorum messages and replaces node ids in them with node names.</param>
/// <param name="book">Provides the clock offsets of the other members.</param>
/// <param name="file">Provides the configuration file as it was last loaded.</param>
/// <param name="allowsFaults">True if this daemon allows fault injection.</param>
internal sealed class ProblemLook(
    NodeConfiguration self, CurrentConfiguration configuration, StatusSource<RingSnapshot> status, QuorumHistory verdicts, ResourceFeed resources, Func<ProcessSample> process, MachineLook machine, ProtoQuorum sentences, ProblemBook book, ConfigurationReload file, bool allowsFaults)
{
    /// <summary>Returns a hash of local state, used to detect changes cheaply. Costs two system calls.</summary>
    /// <remarks>The hash changes when the free space level changes, when the keeper connects, disconnects, freezes or has new findings, and when the configuration file is written or reloaded.</remarks>
    public int Pulse() => HashCode.Combine(machine.RoomLeft, resources.KeeperAnswers, resources.KeeperSilence > KeeperProblems.SilentAfter, machine.FileWritten, machine.AgentsAnswered, file.Reads, resources.Remarks.Aggregate(0, static (hash, remark) => HashCode.Combine(hash, remark.Name, remark.Kind)));

    /// <summary>Collects the current facts. Waits at most <see cref="StatusSource{T}.WaitMax"/> for the ring thread.</summary>
    public async Task<ProblemFacts> TakeAsync(CancellationToken cancellationToken)
    {
        var (ring, isFresh) = await status.GetAsync(cancellationToken);
        var inForce = ring?.Configuration ?? configuration.Value;
        var seen = machine.Take(inForce);
        return new ProblemFacts(inForce, self, ring, isFresh, verdicts.Current?.State ?? ring?.Quorum, resources.States.Current, process(), sentences)
        {
            Machine = seen,
            WaitsForRestart = file.Waiting,
            IsFileUnread = seen.Text is { } text && text != EffectiveConfiguration.Text(file.File),
            Keeper = resources.KeeperAnswers is { } answers ? new KeeperFacts(answers, resources.KeeperVersion) { Silence = resources.KeeperSilence, Remarks = resources.Remarks, Watchdog = resources.Guarded } : null,
            SilentDevices = inForce.Nodes.Select(static node => node.Name).Where(name => resources.Power.LastOf(name)?.Silent is not null).ToDictionary(static name => name, name => resources.Power.LastOf(name)!.Silent!),   // not null: checked by the Where clause
            LatePowerOffs = resources.Power.LateOffs.All,
            Clocks = book.Clocks,
            AllowsFaults = allowsFaults,
        };
    }
}
