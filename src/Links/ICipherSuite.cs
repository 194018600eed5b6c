namespace Membership.Links;

/// <summary>
/// The AEAD algorithm with which a node encrypts its traffic. The handshake announces it, so hosts with and without AES instructions
/// interoperate.
/// </summary>
public enum AeadAlgorithm
{
    /// <summary>AES-256-GCM, used for all handshakes and for all traffic from hosts with AES instructions.</summary>
    AesGcm,

    /// <summary>ChaCha20-Poly1305, used for traffic from hosts without AES instructions.</summary>
    ChaCha20Poly1305,
}

/// <summary>
/// Creates the ciphers that protect datagrams. The daemon uses real AES-GCM; most simulator runs substitute a cheap keyed hash.
/// </summary>
public interface ICipherSuite
{
    /// <summary>The algorithm with which this host encrypts its own traffic.</summary>
    AeadAlgorithm PreferredAlgorithm => AeadAlgorithm.AesGcm;

    /// <summary>Whether this host can use an algorithm. FIPS mode has no ChaCha20-Poly1305.</summary>
    bool IsAvailable(AeadAlgorithm algorithm) => true;

    /// <summary>Creates a cipher for a 32-byte key. The caller must dispose the cipher, which zeroes the key.</summary>
    ICipher Create(ReadOnlySpan<byte> key);

    /// <summary>Creates a cipher for a 32-byte key and the given <paramref name="algorithm"/>.</summary>
    ICipher Create(ReadOnlySpan<byte> key, AeadAlgorithm algorithm) => Create(key);
}

/// <summary>Authenticated encryption under one key. Not thread-safe. Neither method allocates or throws on hostile input.</summary>
public interface ICipher : IDisposable
{
    /// <summary>The size of the authentication tag that follows the ciphertext.</summary>
    const int TagBytes = 16;

    /// <summary>
    /// Encrypts and appends the tag: <c>sealedBytes.Length == plaintext.Length + TagBytes</c>. The 12-byte nonce must never be reused.
    /// In-place encryption is allowed.
    /// </summary>
    void Seal(ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> plaintext, Span<byte> sealedBytes);

    /// <summary>Verifies the tag and decrypts. If the tag is wrong, returns false and the plaintext must not be used.</summary>
    bool TryOpen(ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> sealedBytes, Span<byte> plaintext);
}
