using Membership.Failover;
using Membership.Links;

namespace Membership.Testing;

/// <summary>
/// The simulated environment of a test cluster: virtual time, and a network that delivers packets after a fixed delay or drops them.
/// </summary>
/// <remarks>All access happens under <see cref="Gate"/>, the world's lock.</remarks>
internal sealed class TestClusterEnvironment : DiscreteEventScheduler<TestNode, Action>
{
    /// <summary>The one-way network latency between two nodes.</summary>
    private static readonly TimeSpan NetworkLatency = TimeSpan.FromMicroseconds(50);

    private readonly HashSet<(int From, int To)> _blockedRoutes = [];

    public Lock Gate { get; } = new();

    /// <summary>The resources in every node's configuration.</summary>
    public IReadOnlyList<ResourceSpec> Resources { get; init; } = [];

    /// <summary>One task for each client that lost its locks. It completes when the client has been notified.</summary>
    public List<Task> PendingLockLossNotifications { get; } = [];

    /// <summary>By the id of the replica. A copy stays after it has become invalid.</summary>
    public Dictionary<long, TestParkedCopy> ParkedCopies { get; } = [];

    public bool IsRouteBlocked(int from, int to) => _blockedRoutes.Contains((from, to));

    public void UnblockAllRoutes() => _blockedRoutes.Clear();

    public void BlockRoute(int from, int to) => _blockedRoutes.Add((from, to));

    /// <summary>Delivers a packet after the network delay, unless the route is blocked when it is sent or when it arrives.</summary>
    public void Transmit(int from, int to, LinkId link, ReadOnlySpan<byte> datagram)
    {
        if (IsRouteBlocked(from, to)) return;
        byte[] bytes = datagram.ToArray();
        Schedule(NetworkLatency, () =>
        {
            if (!IsRouteBlocked(from, to)) Nodes[to].OnDatagram(from, link, bytes);
        });
    }

    protected override void RunEvent(Action scheduledEvent) => scheduledEvent();
}
