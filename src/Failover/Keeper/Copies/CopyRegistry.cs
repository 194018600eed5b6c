using System.Collections.Concurrent;
using Membership.KeeperContract;

namespace Membership.Keeper.Copies;

/// <summary>
/// The run of a local copy of a resource with roles, as the daemon and the run of the primary role use it. Thread-safe.
/// </summary>
internal interface IRoleCopy
{
    /// <summary>The start number of the copy.</summary>
    ulong StartNumber { get; }

    /// <summary>The latest state for the daemon, or null before the copy has been examined.</summary>
    KeeperEvent.CopyObserved? Status { get; }

    /// <summary>Accepts an order and returns at once.</summary>
    void Accept(KeeperCommand.OrderCopy order);

    /// <summary>Makes the copy the primary under a run of the role. Completes when it is open.</summary>
    /// <exception cref="ResourceException">The promotion has failed.</exception>
    Task BeginRoleAsync(RoleRun role, CancellationToken cancellationToken);

    /// <summary>Continues a run of the role that the previous keeper began.</summary>
    void AdoptRole(RoleRun role);

    /// <summary>Demotes the copy. Afterwards it certainly acknowledges no write.</summary>
    /// <exception cref="ResourceException">The copy may still be the primary.</exception>
    Task EndRoleAsync(RoleRun role, TimeSpan timeout);
}

/// <summary>The local copies of all resources with roles, by the names of the resources. Thread-safe.</summary>
internal sealed class CopyRegistry
{
    private readonly ConcurrentDictionary<string, IRoleCopy> _copies = new(StringComparer.Ordinal);

    /// <summary>Raised with each new status, without a lock held that <see cref="IRoleCopy.Accept"/> takes.</summary>
    public event Action<IRoleCopy>? StatusChanged;

    public IEnumerable<IRoleCopy> All => _copies.Values;

    /// <summary>Returns the name of the resource to which a run belongs: <c>db</c> for the copy <c>db@n1</c>.</summary>
    public static string GetResourceName(string instanceName) => instanceName.Split('@')[0];

    public static bool IsCopy(string instanceName) => instanceName.Contains('@', StringComparison.Ordinal);

    /// <summary>Returns the other nodes that have a copy of the resource to which a run belongs.</summary>
    public static List<ClusterNodeState> ListPeers(KeeperCommand.SetClusterState cluster, string instanceName) =>
    [
        .. cluster.Nodes.Where(
            node =>
                node.Name != cluster.Node && cluster.Resources.Any(each => each.Name == $"{GetResourceName(instanceName)}@{node.Name}")),
    ];

    public IRoleCopy? Find(string resource) => _copies.GetValueOrDefault(resource);

    public void Add(string resource, IRoleCopy copy) => _copies[resource] = copy;

    public void Remove(string resource, IRoleCopy copy) => _copies.TryRemove(KeyValuePair.Create(resource, copy));

    public void Publish(IRoleCopy copy) => StatusChanged?.Invoke(copy);

    /// <summary>An order for a run that has ended is dropped. The daemon learns of that end from the run's own event.</summary>
    public void Dispatch(KeeperCommand.OrderCopy order)
    {
        if (Find(order.Name) is { } copy && copy.StartNumber == order.StartNumber) copy.Accept(order);
    }
}
