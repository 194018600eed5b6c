using Membership.Quorum;
using Membership.ResourceTypes;

namespace Membership.Failover;

/// <summary>Serializes claims. Each is written as a text, so that anonymization replaces it and keeps equal claims equal.</summary>
internal static class ClaimCodec
{
    public static void Write(StateWriter writer, IReadOnlyList<ResourceClaim> claims)
    {
        writer.WriteUInt16((ushort)claims.Count);
        foreach (var claim in claims)
        {
            writer.WriteByte((byte)claim.Kind);
            writer.WriteString(claim.ToString());
        }
    }

    public static ResourceClaim[] Read(ref StateReader reader)
    {
        var claims = new ResourceClaim[reader.ReadCount(1 + sizeof(uint))];
        for (var i = 0; i < claims.Length; i++)
        {
            var (kind, text) = ((ClaimKind)reader.ReadByte(), reader.ReadString());
            if (!Enum.IsDefined(kind)) reader.MarkFailed();
            claims[i] = ResourceClaim.Parse(text) ?? ResourceClaim.Of(kind, text);
        }

        return claims;
    }
}
