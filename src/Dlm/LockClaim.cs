using Membership.Quorum;

namespace Membership.Dlm;

/// <summary>A lock that a client holds under its chosen lease, as the client reports it after the loss of the lock table.</summary>
/// <param name="Request">The lock's request number.</param>
/// <param name="Name">The lock's name.</param>
/// <param name="Mode">The granted mode.</param>
/// <param name="Slots">The number of exclusive holders allowed at once.</param>
/// <param name="FencingToken">The token of the grant.</param>
public sealed record LockClaim(ulong Request, string Name, LockMode Mode, ushort Slots, ulong FencingToken)
{
    /// <summary>The maximum number of locks that one client can restore.</summary>
    public const int ClaimsMax = LockOperation.BatchLocksMax;

    internal static void WriteAll(StateWriter writer, IReadOnlyList<LockClaim> claims)
    {
        writer.WriteUInt16((ushort)claims.Count);
        foreach (var claim in claims)
        {
            writer.WriteUInt64(claim.Request);
            writer.WriteString(claim.Name);
            writer.WriteByte((byte)claim.Mode);
            writer.WriteUInt16(claim.Slots);
            writer.WriteUInt64(claim.FencingToken);
        }
    }

    /// <summary>Parses a list. Malformed input fails the reader.</summary>
    internal static List<LockClaim> ReadAll(ref StateReader reader)
    {
        List<LockClaim> claims = [];
        for (var left = reader.ReadCount(2 * sizeof(ulong)); left > 0; left--)
        {
            var claim = new LockClaim(
                reader.ReadUInt64(), reader.ReadString(), (LockMode)reader.ReadByte(), reader.ReadUInt16(), reader.ReadUInt64());
            if (!LockOperation.IsValidName(claim.Name) || claim is not { Mode: <= LockMode.Exclusive, Slots: > 0 }) reader.MarkFailed();
            claims.Add(claim);
        }

        return claims;
    }
}
