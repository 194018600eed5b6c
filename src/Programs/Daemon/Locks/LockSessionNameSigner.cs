using System.Buffers.Binary;
using System.Buffers.Text;
using System.Security.Cryptography;
using Membership.Dlm;
using Membership.Links;

namespace Membership.Daemon.Locks;

/// <summary>
/// Issues and verifies the cluster-wide names of lock sessions. Each name contains an HMAC derived from the cluster key, so a client cannot
/// guess another client's session name.
/// </summary>
/// <param name="keys">Returns the current cluster keys.</param>
internal sealed class LockSessionNameSigner(Func<IReadOnlyList<ClusterKey>> keys)
{
    private const int IdBytes = sizeof(ushort) + sizeof(ulong) + sizeof(uint);
    private const int MacBytes = 16;
    private const int NameBytes = IdBytes + MacBytes;

    private static ReadOnlySpan<byte> MacPurposeLabel => "membership lock session"u8;

    /// <summary>The key with which names are issued now. A name is valid only while the cluster accepts its key.</summary>
    public ClusterKey ActiveKey => keys().First(static key => key.Active);

    /// <summary>Returns the authenticated name of a session.</summary>
    public string Issue(SessionId session)
    {
        Span<byte> name = stackalloc byte[NameBytes];
        BinaryPrimitives.WriteUInt16LittleEndian(name, session.Node.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(name[sizeof(ushort)..], session.Incarnation);
        BinaryPrimitives.WriteUInt32LittleEndian(name[(sizeof(ushort) + sizeof(ulong))..], session.Number);
        ComputeMac(ActiveKey, name[..IdBytes], name[IdBytes..]);
        return Base64Url.EncodeToString(name);
    }

    /// <summary>Verifies a name and returns its session id. Returns null if no daemon of this cluster issued the name.</summary>
    public SessionId? Verify(string text)
    {
        Span<byte> name = stackalloc byte[NameBytes + 2];
        if (!Base64Url.IsValid(text, out var length) || length != NameBytes) return null;
        Base64Url.DecodeFromChars(text, name);
        Span<byte> mac = stackalloc byte[MacBytes];
        foreach (var key in keys())
        {
            ComputeMac(key, name[..IdBytes], mac);
            if (!CryptographicOperations.FixedTimeEquals(mac, name[IdBytes..NameBytes])) continue;
            return new SessionId(
                new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(name)),
                BinaryPrimitives.ReadUInt64LittleEndian(name[sizeof(ushort)..]),
                BinaryPrimitives.ReadUInt32LittleEndian(name[(sizeof(ushort) + sizeof(ulong))..]));
        }

        return null;
    }

    private static void ComputeMac(ClusterKey key, ReadOnlySpan<byte> id, Span<byte> mac)
    {
        Span<byte> derivedKey = stackalloc byte[HMACSHA256.HashSizeInBytes], fullMac = stackalloc byte[HMACSHA256.HashSizeInBytes];
        // A derived key keeps this use separate from link encryption.
        HKDF.DeriveKey(HashAlgorithmName.SHA256, key.Secret, derivedKey, [], MacPurposeLabel);
        HMACSHA256.HashData(derivedKey, id, fullMac);
        fullMac[..MacBytes].CopyTo(mac);
    }
}
