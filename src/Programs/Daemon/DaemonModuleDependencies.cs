using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.Daemon.Configuration;
using Membership.Daemon.Groups;
using Membership.Daemon.History;
using Membership.Daemon.Keeper;
using Membership.Daemon.Locks;
using Membership.Daemon.Metrics;
using Membership.Daemon.Nodes;
using Membership.Daemon.Problems;
using Membership.Daemon.Reports;
using Membership.Daemon.Views;
using Membership.Daemon.Witness.Client;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon;

/// <summary>
/// What exists once the ring thread is running. <see cref="DaemonModules"/> builds the daemon's modules from these parts.
/// </summary>
internal sealed record DaemonModuleDependencies
{
    public required DaemonContext DaemonContext { get; init; }

    public required CommandLine CommandLine { get; init; }

    /// <summary>The configuration as read at startup, for settings that cannot change at run time.</summary>
    public required ClusterConfiguration StartupConfiguration { get; init; }

    /// <summary>The cluster keys as read at startup.</summary>
    public required IReadOnlyList<ClusterKey> Keys { get; init; }

    public required ConfigurationDriver ConfigurationDriver { get; init; }

    public required RingEventStores RingRecords { get; init; }

    public required RingMetrics RingMetrics { get; init; }

    public required GroupEventLog GroupLog { get; init; }

    public required LockEventRouter LockEventRouter { get; init; }

    public required LocalKeeper Keeper { get; init; }

    public required string KeeperDirectory { get; init; }

    /// <summary>Locks the keeper directory until the daemon exits, or throws <see cref="DaemonStartException"/>.</summary>
    public required Func<KeeperFiles> OpenKeeperDirectory { get; init; }

    public required MemberReports Reports { get; init; }

    public required MemberMessages Messages { get; init; }

    public required ProblemRegistry Problems { get; init; }

    public required ConfigurationSignals ConfigurationSignals { get; init; }

    public required HistoryRecorder HistoryRecorder { get; init; }

    public required HistoryFile HistoryFile { get; init; }

    /// <summary>The log of resource decisions. Only the ring thread may read it.</summary>
    public required DecisionLog DecisionLog { get; init; }

    public required ClientAccessModule Access { get; init; }

    public required WitnessClientSupervisor Witness { get; init; }

    public required SystemdNotifier ServiceManager { get; init; }

    public required BridgeTie BridgeTie { get; init; }

    /// <summary>Begins a clean shutdown. The argument is the reason that is logged.</summary>
    public required Action<string> RequestStop { get; init; }
}
