using Membership.Configuration;
using Membership.Daemon.Configuration;
using Membership.Daemon.Keeper;
using Membership.Daemon.Metrics;
using Membership.Daemon.Reports;
using Membership.Daemon.Resources;
using Membership.Daemon.State;
using Membership.Daemon.Timeline;
using Membership.Daemon.Trials;
using Membership.Daemon.Views;
using Membership.KeeperContract;
using Membership.Settings;

namespace Membership.Daemon.Problems;

/// <summary>Collects a <see cref="ProblemFacts"/> snapshot from the daemon's components.</summary>
/// <param name="driver">Provides the state of the configuration.</param>
/// <param name="status">Fetches a snapshot from the ring thread.</param>
/// <param name="quorumStates">Provides the quorum state.</param>
/// <param name="process">Samples measurements of this process.</param>
/// <param name="hostInspector">Collects facts about this host.</param>
/// <param name="formatter">Formats quorum messages and replaces node ids in them with node names.</param>
/// <param name="registry">Provides the failed alerts.</param>
/// <param name="reports">Provides the clock offsets of the other members, and which of them are managed.</param>
/// <param name="reload">Provides the result of the last reload.</param>
/// <param name="allowsFaults">True if this daemon allows fault injection.</param>
internal sealed class ProblemFactsCollector(
    ConfigurationDriver driver,
    RingSnapshotSource<RingSnapshot> status,
    QuorumHistory quorumStates,
    ResourceHistory resources,
    KeeperStatus keeper,
    KeeperFencingClient fencing,
    Func<ProcessMetricsSnapshot> process,
    HostInspector hostInspector,
    QuorumProtoMapper formatter,
    ProblemRegistry registry,
    MemberReports reports,
    ConfigurationReloader reload,
    bool allowsFaults)
{
    private readonly ManagedMembers _managed = new(driver.Facts.Self.Id, reports);
    private volatile Tuple<ClusterConfiguration, string[]>? _secretFiles;

    /// <inheritdoc cref="TimelineHost.ReadServices"/>
    public Func<IReadOnlyDictionary<string, ServiceRecord>> ReadServices { get; init; } =
        static () => new Dictionary<string, ServiceRecord>();

    /// <summary>Null if the node has no state directory.</summary>
    public DiskProbe? Disk { get; init; }

    /// <summary>Returns the changes to corosync.conf for which a reload through the bridge has failed.</summary>
    public Func<IReadOnlyList<NodeListChange>> GetUnappliedChanges { get; init; } = static () => [];

    /// <summary>If null, no trial of a health check is reported.</summary>
    public CheckTrialLoop? CheckTrials { get; init; }

    /// <summary>If null, the files for the next start are not inspected.</summary>
    public NextStartInspector? NextStart { get; init; }

    /// <summary>Returns a hash of local state, used to detect changes cheaply. Costs five system calls.</summary>
    /// <remarks>
    /// The hash changes when the free space level changes, when the keeper connects, disconnects, freezes or has new findings, and when the
    /// configuration file is written or reloaded, or the state of a host name changes.
    /// </remarks>
    public int GetLocalStateHash() =>
        HashCode.Combine(
            (hostInspector.FreeSpaceLevel, Disk?.IsHung), keeper.IsResponding,
            (keeper.IsFrozen, GetUnappliedChanges(), CheckTrials?.Failures.Count),
            (hostInspector.ConfigurationWriteTime, hostInspector.DirectoryWriteTime, NextStart?.GetKeyFileStamp()),
            hostInspector.QueryProgress, reload.ReloadCount, driver.Current.ResolvedNames,
            keeper.ScanWarnings.Aggregate(0, static (hash, remark) => HashCode.Combine(hash, remark.Name, remark.Kind)));

    /// <summary>Collects the current facts. Waits at most <see cref="RingSnapshotSource{T}.QueryTimeout"/> for the ring thread.</summary>
    public async Task<ProblemFacts> CollectAsync(CancellationToken cancellationToken)
    {
        var (ring, isFresh) = await status.GetAsync(cancellationToken);
        var (activeConfiguration, self) = (ring?.Configuration ?? driver.Current.Value, driver.Facts.Self);
        var (state, directory) = (driver.Inspect(), driver.Files.Directory);
        var managed = _managed.Update(ManagedMembers.Describe(directory));
        return new ProblemFacts(
            activeConfiguration, self, ring, isFresh, quorumStates.Current?.State ?? ring?.Quorum, resources.Current,
            process(), formatter)
        {
            Host = hostInspector.CollectFacts(activeConfiguration),
            Services = ReadServices(),
            FailedCheckTrials = CheckTrials?.Failures ?? [],
            IsStateDiskHung = Disk is { IsHung: true },
            ConfigurationState = state,
            ManagedMembers = managed,
            IsJoinUnfinished = state.Offered.FindNode(self.Id) is { Votes: 0 } && File.Exists(directory.UnfinishedSetupFile),
            MissingSecretFile = ListSecretFiles(state.Offered).FirstOrDefault(static path => !InstalledSecrets.Exists(path)),
            NextStart = NextStart?.CollectFacts(state.NextStart) ?? NextStartFacts.Healthy,
            KeyFileError = reload.KeyFileError,
            ActiveKeyId = reload.Keys.FirstOrDefault(static key => key.Active)?.Id,
            Keeper = keeper.IsResponding is { } answers
                ? new KeeperFacts(answers, keeper.Version)
                {
                    IsFrozen = keeper.IsFrozen,
                    IsRefused = keeper.IsRefused,
                    ScanWarnings = keeper.ScanWarnings,
                    Watchdog = keeper.Watchdog,
                }
                : null,
            // Not null: checked by the Where clause.
            UnresponsiveFenceDevices = activeConfiguration.Nodes.Select(static node => node.Name)
                .Where(name => fencing.GetLastResult(name)?.UnresponsiveDevices is not null)
                .ToDictionary(static name => name, name => fencing.GetLastResult(name)!.UnresponsiveDevices!),
            LatePowerOffs = fencing.LatePowerOffs.DelaysByNode,
            HostNameFaults = driver.Current.ResolvedNames.Faults,
            ClockOffsets = reports.ReadLatest().Where(static each => each.Value.ClockOffset is not null)
                .ToDictionary(static each => each.Key, static each => each.Value.ClockOffset.GetValueOrDefault()),
            AlertFailures = registry.AlertFailures,
            UnappliedCorosyncChanges = GetUnappliedChanges(),
            AllowsFaultInjection = allowsFaults,
        };
    }

    /// <summary>Finding the paths parses the file, so they are kept until another file is loaded.</summary>
    private string[] ListSecretFiles(ClusterConfiguration file)
    {
        if (_secretFiles is not { } known || !ReferenceEquals(known.Item1, file))
            _secretFiles = known = new(file, [.. BundledSecrets.ListResourcePaths(file, driver.Facts.Self.Id)]);
        return known.Item2;
    }
}
