using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Activity;

/// <summary>The restart lease and the resource graces that keep a member's instances running after its ordinary lease expires.</summary>
/// <remarks>The last node of a pair extends its leases without its peer, so the table that their merge adopts may not know of it.</remarks>
/// <param name="Restart">The member's restart lease, if it has one.</param>
/// <param name="Grants">The instances that this lease or their own grace extends, with the terms of their grants.</param>
internal sealed record LeaseExtensions(RestartLease? Restart, IReadOnlyList<(string Name, LeaseExpiryTerms Terms)> Grants)
{
    public static LeaseExtensions None { get; } = new(null, []);

    public static LeaseExtensions Collect(ActivityTable table, NodeId node) => new(
        table.Nodes.RestartLeases.TryGetValue(node, out var lease) ? lease : null,
        [
            .. from instance in table.Instances
               from grant in ActivityCodec.GetDurableGrants(table.Nodes, instance)
               where grant.Node == node && !instance.OutlastsLease(grant)
               select (instance.Name, grant.Terms),
        ]);

    public void Write(StateWriter writer)
    {
        writer.WriteBoolean(Restart is not null);
        if (Restart is { } lease)
        {
            writer.WriteUInt64(lease.Incarnation);
            writer.WriteUInt32(lease.Milliseconds);
        }

        writer.WriteUInt16((ushort)Grants.Count);
        foreach (var (name, terms) in Grants)
        {
            writer.WriteString(name);
            terms.Write(writer);
        }
    }

    public static LeaseExtensions Read(ref StateReader reader)
    {
        if (reader.ProtocolVersion < EarlierVersions.MergedLeases) return None;
        RestartLease? restart = reader.ReadBoolean() ? new RestartLease(reader.ReadUInt64(), reader.ReadUInt32()) : null;
        List<(string, LeaseExpiryTerms)> grants = [];
        for (var left = reader.ReadCount(sizeof(uint) + 1 + sizeof(uint)); left > 0; left--)
            grants.Add((reader.ReadString(), LeaseExpiryTerms.Read(ref reader)));
        return new LeaseExtensions(restart, grants);
    }
}
