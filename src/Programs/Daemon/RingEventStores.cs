using Membership.Daemon.Configuration;
using Membership.Daemon.Configuration.Install;
using Membership.Daemon.Groups;
using Membership.Daemon.Resources;
using Membership.Daemon.Streams;
using Membership.Daemon.Views;

namespace Membership.Daemon;

/// <summary>
/// The stores that hold the ring thread's events for the gRPC services to read. Only <see cref="RingObserver"/> writes to them.
/// </summary>
/// <param name="Deliveries">Recent messages and views, in total order.</param>
/// <param name="Views">Recent views.</param>
/// <param name="QuorumStates">Recent quorum states.</param>
/// <param name="Changes">The calls that are waiting for a vote change to be decided.</param>
/// <param name="Groups">The sessions that subscribe to each process group.</param>
/// <param name="Receipts">The senders that are waiting for the receipt of a message.</param>
/// <param name="States">The membership state of each configured node.</param>
internal sealed record RingEventStores(
    DeliveryLog Deliveries,
    ViewHistory Views,
    QuorumHistory QuorumStates,
    PendingChanges Changes,
    GroupEventRouter Groups,
    ReceiptTable Receipts,
    MembershipStatusTracker States)
{
    /// <summary>The history of the cluster's committed configuration and of the configuration files that its members reported.</summary>
    public ConfigurationHistory Configurations { get; } = new();

    /// <summary>Recent resource states.</summary>
    public ResourceHistory Resources { get; } = new();

    /// <summary>The calls that are waiting for an operation on resources to take effect.</summary>
    public PendingChanges Operations { get; } = new();

    /// <summary>The tasks and results of the managed configuration.</summary>
    public DistributionQueue Distribution { get; } = new();
}
