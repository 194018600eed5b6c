using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;

namespace Membership.Links;

/// <summary>Holds the cluster keys and derives this node's ciphers from them.</summary>
/// <remarks>
/// Each cluster key occupies one slot. Handshakes use one fixed derived key per slot. Other traffic uses a separate derived key for each
/// sender, incarnation, link and slot.
/// </remarks>
internal sealed class KeyRing : IDisposable
{
    /// <summary>The size of every key in bytes.</summary>
    public const int KeyBytes = 32;

    private readonly byte[] _clusterName;
    private readonly ICipherSuite _cipherSuite;
    private readonly short[] _slotsByKeyId = new short[256];
    private readonly byte[][] _secrets;
    private readonly ICipher[] _handshakeCiphers;
    private readonly ClusterKey[] _keys;

    /// <exception cref="ArgumentException">
    /// There are no keys or too many, not exactly one key is active, a key has the wrong length, or an id is 0 or duplicated.
    /// </exception>
    public KeyRing(IReadOnlyList<ClusterKey> keys, string clusterName, ICipherSuite ciphers)
    {
        keys = [.. keys.Where(static key => !key.IsRetired)];
        if (keys.Count is 0 or > ClusterKey.KeysMax)
            throw new ArgumentException($"expected 1 to {ClusterKey.KeysMax} keys, got {keys.Count}", nameof(keys));
        if (keys.Count(key => key.Active) != 1) throw new ArgumentException("exactly one key must be active", nameof(keys));
        _clusterName = Encoding.UTF8.GetBytes(clusterName);
        _cipherSuite = ciphers;
        Array.Fill(_slotsByKeyId, (short)-1);
        _keys = [.. keys];
        _secrets = new byte[keys.Count][];
        _handshakeCiphers = new ICipher[keys.Count];
        for (var slot = 0; slot < keys.Count; slot++)
        {
            var key = keys[slot];
            if (key.Secret.Length != KeyBytes)
                throw new ArgumentException($"key {key.Id} must be {KeyBytes} bytes long, not {key.Secret.Length}", nameof(keys));
            if (key.Id == 0 || _slotsByKeyId[key.Id] >= 0)
                throw new ArgumentException($"key id {key.Id} is zero or a duplicate", nameof(keys));
            _slotsByKeyId[key.Id] = (short)slot;
            if (key.Active) ActiveKeySlot = slot;
            _secrets[slot] = GC.AllocateArray<byte>(KeyBytes, pinned: true);
            key.Secret.CopyTo(_secrets[slot], 0);
            _handshakeCiphers[slot] = DeriveCipher(
                slot, default, "membership 1 handshake", new NodeId(0), new LinkId(0), AeadAlgorithm.AesGcm);
        }
    }

    /// <summary>The slot of the active key, which is the only key used for encryption.</summary>
    public int ActiveKeySlot { get; }

    /// <summary>The number of keys accepted for decryption.</summary>
    public int Count => _secrets.Length;

    /// <summary>Returns the id of the key in a slot. The id is sent in the plaintext header.</summary>
    public byte GetKeyId(int slot) => _keys[slot].Id;

    /// <summary>Finds the slot of a key id. Returns false if the key is not in the key ring.</summary>
    public bool TryGetSlot(byte id, out int slot)
    {
        slot = _slotsByKeyId[id];
        return slot >= 0;
    }

    /// <summary>Returns the handshake cipher for the key in a slot.</summary>
    public ICipher GetHandshakeCipher(int slot) => _handshakeCiphers[slot];

    /// <summary>Derives the cipher for one sender's traffic on one link from the key in a slot.</summary>
    public ICipher CreateTrafficCipher(int slot, NodeId sender, IncarnationId incarnation, LinkId link, AeadAlgorithm algorithm) =>
        DeriveCipher(slot, incarnation, "membership 1", sender, link, algorithm);

    /// <summary>Derives this incarnation's 32-byte secret, from which its challenges and handshake nonces are generated.</summary>
    public void DeriveChallengeSecret(NodeId self, IncarnationId incarnation, Span<byte> secret) =>
        DeriveBytes(ActiveKeySlot, incarnation, "membership 1 challenges", self, new LinkId(0), secret);

    public void Dispose()
    {
        foreach (var secret in _secrets) CryptographicOperations.ZeroMemory(secret);
        foreach (var cipher in _handshakeCiphers) cipher.Dispose();
    }

    private ICipher DeriveCipher(int slot, IncarnationId incarnation, string purpose, NodeId sender, LinkId link, AeadAlgorithm algorithm)
    {
        Span<byte> key = stackalloc byte[KeyBytes];
        DeriveBytes(slot, incarnation, purpose, sender, link, key);
        var cipher = _cipherSuite.Create(key, algorithm);
        CryptographicOperations.ZeroMemory(key);
        return cipher;
    }

    /// <summary>HKDF-SHA256 (RFC 5869): salt = incarnation id; info = purpose, 0, cluster name, 0, sender, link, key id.</summary>
    private void DeriveBytes(int slot, IncarnationId incarnation, string purpose, NodeId sender, LinkId link, Span<byte> output)
    {
        Span<byte> salt = stackalloc byte[16];
        BinaryPrimitives.WriteUInt64LittleEndian(salt, incarnation.Low);
        BinaryPrimitives.WriteUInt64LittleEndian(salt[8..], incarnation.High);
        var info = new byte[purpose.Length + _clusterName.Length + 6];
        var at = Encoding.ASCII.GetBytes(purpose, info) + 1;
        _clusterName.CopyTo(info, at);
        at += _clusterName.Length + 1;
        BinaryPrimitives.WriteUInt16LittleEndian(info.AsSpan(at), sender.Value);
        info[at + 2] = link.Index;
        info[at + 3] = GetKeyId(slot);
        HKDF.DeriveKey(HashAlgorithmName.SHA256, _secrets[slot], output, salt, info);
    }
}
