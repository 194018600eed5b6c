using Membership.V1;

namespace Membership.Client;

/// <summary>The live instances of a service, as one daemon knew them at one moment.</summary>
/// <param name="Name">The name of the service.</param>
/// <param name="Instances">The instances, sorted by id.</param>
public sealed record ServiceSnapshot(string Name, IReadOnlyList<ServiceInstance> Instances)
{
    /// <summary>
    /// False if this is only the last known state: the daemon is unreachable, has no quorum or is synchronizing. After an outage it stays
    /// false for one lease, while the instances register again.
    /// </summary>
    public bool IsCurrent { get; init; } = true;

    internal bool HasSameState(ServiceSnapshot? other) => IsCurrent == other?.IsCurrent && Instances.SequenceEqual(other.Instances);

    internal static ServiceSnapshot FromProto(string name, ListLocksResponse list) =>
        ListFromProto(list).FirstOrDefault(service => service.Name == name)
            ?? new ServiceSnapshot(name, []) { IsCurrent = IsComplete(list) };

    internal static IEnumerable<ServiceSnapshot> ListFromProto(ListLocksResponse list) =>
        from status in list.Locks
        let names = ServiceNames.Parse(status.Name)
        where names is not null && status.Holders is [{ Lost: false } or { Reserved: true }]
        let value = ServiceNames.DecodeValue(status.Holders[0].Token, status.Value.Span)
        where value is not null
        group ServiceInstance.FromProto(names.Value.Instance, value, status.Holders[0]) by names.Value.Service into service
        select new ServiceSnapshot(service.Key, [.. service]) { IsCurrent = IsComplete(list) };

    /// <summary>After the loss of the lock table, clients first restore their locks and then write their values again.</summary>
    private static bool IsComplete(ListLocksResponse list) =>
        list is { Quorate: true, UnlistedLeases: 0, Recovering: false }
        && !list.Locks.Any(static status => status is { InDoubt: true, Value.IsEmpty: true, Holders: [{ LeaseMs: > 0 }] });
}

/// <summary>A program that has registered itself under the name of a service.</summary>
/// <param name="Id">The instance's id, which is unique within the service.</param>
/// <param name="Value">The instance's value, such as its address.</param>
/// <param name="Node">The id of the node to which the program is connected.</param>
public sealed record ServiceInstance(string Id, string Value, uint Node)
{
    /// <summary>The program's host, process and label, or null if they are unknown.</summary>
    public ClientProcess? Process { get; init; }

    /// <summary>False while the program is out of contact with the cluster, and stays registered only under its long lease.</summary>
    public bool IsConnected { get; init; } = true;

    internal static ServiceInstance FromProto(string id, string value, LockPlace holder) =>
        new(id, value, holder.Node) { Process = ClientProcess.FromProto(holder.Client), IsConnected = !holder.Reserved };
}
