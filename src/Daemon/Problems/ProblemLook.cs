using Membership.Daemon.Configuration;
using Membership.Daemon.Counting;
using Membership.Daemon.Reconfiguration;
using Membership.Daemon.Resources;
using Membership.Daemon.Views;

namespace Membership.Daemon.Problems;

/// <summary>Takes the facts of one moment from all who know something.</summary>
/// <param name="self">This node.</param>
/// <param name="configuration">In force.</param>
/// <param name="status">Asks the ring thread.</param>
/// <param name="verdicts">About quorum.</param>
/// <param name="resources">The resources, and the keeper of this machine.</param>
/// <param name="process">This process.</param>
/// <param name="machine">Looks at this machine.</param>
/// <param name="sentences">Puts names into sentences of the cores.</param>
/// <param name="book">Knows the clocks of the others.</param>
/// <param name="file">Knows the configuration file as it was last read.</param>
/// <param name="allowsFaults">Faults can be injected into this daemon.</param>
internal sealed class ProblemLook(
    NodeConfiguration self, CurrentConfiguration configuration, StatusSource<RingSnapshot> status, QuorumHistory verdicts, ResourceFeed resources, Func<ProcessSample> process, MachineLook machine, ProtoQuorum sentences, ProblemBook book, ConfigurationReload file, bool allowsFaults)
{
    /// <summary>Another number when the disk fills or is emptied, the keeper comes, goes, freezes or sees something new, or the configuration file is written or read. Costs two system calls.</summary>
    public int Pulse() => HashCode.Combine(machine.RoomLeft, resources.KeeperAnswers, resources.KeeperSilence > KeeperProblems.SilentAfter, machine.FileWritten, machine.AgentsAnswered, file.Reads, resources.Remarks.Aggregate(0, static (hash, remark) => HashCode.Combine(hash, remark.Name, remark.Kind)));

    /// <summary>Waits no longer than <see cref="StatusSource{T}.WaitMax"/> for the ring thread.</summary>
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
            SilentDevices = inForce.Nodes.Select(static node => node.Name).Where(name => resources.Power.LastOf(name)?.Silent is not null).ToDictionary(static name => name, name => resources.Power.LastOf(name)!.Silent!),   // as just seen
            LatePowerOffs = resources.Power.LateOffs.All,
            Clocks = book.Clocks,
            AllowsFaults = allowsFaults,
        };
    }
}
