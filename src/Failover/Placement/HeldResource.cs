using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>A resource that a keeper reports holding.</summary>
/// <param name="Node">The keeper's node.</param>
/// <param name="Name">The resource name.</param>
/// <param name="StartNumber">The number of the grant under which it was started.</param>
/// <param name="Runs">False while it is starting or stopping.</param>
public sealed record HeldResource(NodeId Node, string Name, ulong StartNumber, bool Runs)
{
    /// <summary>Whether the keeper has confirmed that it treats the resource as exclusive; null if that is not known.</summary>
    public bool? IsExclusive { get; init; }

    /// <summary>Whether the keeper knows that the resource is on hold. Not sent to other nodes.</summary>
    public bool IsOnHold { get; init; }

    /// <summary>The terms that cover whatever policy the keeper may have for the resource.</summary>
    public LeaseExpiryTerms Terms { get; init; }

    /// <summary>The keeper's policy for the resource. Not sent to other nodes.</summary>
    public LeaseExpiryPolicy Policy { get; init; } = LeaseExpiryPolicy.Stop;

    /// <inheritdoc cref="Local.EntryLeaseExpiry.ExternalStopLimit"/>
    /// <remarks>Not sent to other nodes.</remarks>
    public TimeSpan ExternalStopLimit { get; init; }

    internal void Write(StateWriter writer)
    {
        writer.WriteNodeId(Node);
        writer.WriteString(Name);
        writer.WriteUInt64(StartNumber);
        writer.WriteBoolean(Runs);
    }

    internal static HeldResource[] ReadAll(ref StateReader reader)
    {
        var all = new HeldResource[reader.ReadCount(sizeof(ushort) + sizeof(uint) + sizeof(ulong) + 1)];
        for (var i = 0; i < all.Length; i++)
            all[i] = new HeldResource(reader.ReadNodeId(), reader.ReadString(), reader.ReadUInt64(), reader.ReadBoolean());
        return all;
    }

    /// <summary>Writes <see cref="IsExclusive"/> and <see cref="Terms"/> of each resource. They follow the list.</summary>
    internal static void WriteExclusivity(StateWriter writer, IReadOnlyList<HeldResource> all)
    {
        foreach (var resource in all)
            LeaseExpiryTermsCodec.Write(writer, resource.IsExclusive switch { null => 0, false => 1, true => 2 }, resource.Terms);
    }

    internal static HeldResource[] ReadExclusivity(ref StateReader reader, IReadOnlyList<HeldResource> all)
    {
        var result = new HeldResource[all.Count];
        for (var i = 0; i < result.Length; i++)
        {
            var (value, terms) = LeaseExpiryTermsCodec.Read(ref reader, valueMax: 2);
            result[i] = all[i] with { IsExclusive = value == 0 ? null : value == 2, Terms = terms };
        }

        return result;
    }
}
