using System.Buffers;
using System.Security.Cryptography;

namespace Membership.Links;

/// <summary>The production ciphers: AES-256-GCM, and ChaCha20-Poly1305 for traffic from hosts without AES instructions.</summary>
/// <remarks>
/// OpenSSL contexts are created once per key and reused, so neither encryption nor a failed tag check allocates or throws. If libcrypto
/// cannot be loaded, the .NET ciphers are used (<see cref="FrameworkCipher"/>).
/// </remarks>
public sealed class AesGcmSuite : ICipherSuite
{
    private readonly LibCrypto? _libCrypto;
    private readonly bool _hasChaCha;

    /// <summary>
    /// Creates the suite and runs a self-test: a message must survive a round trip and must be rejected after one bit is flipped.
    /// </summary>
    /// <exception cref="CryptographicException">The self-test failed. The node must not start.</exception>
    public AesGcmSuite() : this(LibCrypto.Instance, HasAesInstructions)
    {
    }

    internal AesGcmSuite(LibCrypto? libCrypto, bool hasAesInstructions, bool allowsChaCha = true)
    {
        _libCrypto = libCrypto;
        _hasChaCha = allowsChaCha && (libCrypto?.Supports(AeadAlgorithm.ChaCha20Poly1305) ?? ChaCha20Poly1305.IsSupported);
        PreferredAlgorithm = hasAesInstructions || !_hasChaCha ? AeadAlgorithm.AesGcm : AeadAlgorithm.ChaCha20Poly1305;
        SelfTest(AeadAlgorithm.AesGcm);
        if (_hasChaCha) SelfTest(AeadAlgorithm.ChaCha20Poly1305);
    }

    /// <summary>True if this process calls libcrypto directly instead of using the .NET ciphers.</summary>
    public bool UsesLibCrypto => _libCrypto is not null;

    public AeadAlgorithm PreferredAlgorithm { get; }

    private static bool HasAesInstructions =>
        System.Runtime.Intrinsics.X86.Aes.IsSupported || System.Runtime.Intrinsics.Arm.Aes.IsSupported;

    public bool IsAvailable(AeadAlgorithm algorithm) => algorithm == AeadAlgorithm.AesGcm || _hasChaCha;

    public ICipher Create(ReadOnlySpan<byte> key) => Create(key, AeadAlgorithm.AesGcm);

    public ICipher Create(ReadOnlySpan<byte> key, AeadAlgorithm algorithm)
    {
        if (key.Length != KeyRing.KeyBytes)
            throw new ArgumentException($"a key must be {KeyRing.KeyBytes} bytes long, not {key.Length}", nameof(key));
        return _libCrypto is null ? new FrameworkCipher(key, algorithm) : new LibCryptoCipher(_libCrypto, key, algorithm);
    }

    private void SelfTest(AeadAlgorithm algorithm)
    {
        Span<byte> key = stackalloc byte[KeyRing.KeyBytes];
        Span<byte> nonce = stackalloc byte[12];
        Span<byte> text = stackalloc byte[20];
        Span<byte> sealedBytes = stackalloc byte[20 + ICipher.TagBytes];
        key.Fill(1);
        text.Fill(2);
        using var cipher = Create(key, algorithm);
        cipher.Seal(nonce, key, text, sealedBytes);
        text.Clear();
        var opens = cipher.TryOpen(nonce, key, sealedBytes, text) && text.IndexOfAnyExcept((byte)2) < 0;
        sealedBytes[3] ^= 1;
        if (opens && !cipher.TryOpen(nonce, key, sealedBytes, text)) return;
        throw new CryptographicException(
            $"the {algorithm} self-test failed, so encryption on this host cannot be trusted. Check the libcrypto installation.");
    }
}

/// <summary>An OpenSSL cipher for one key. The encryption and decryption contexts are created on first use.</summary>
internal sealed class LibCryptoCipher : ICipher
{
    private readonly LibCrypto _library;
    private readonly AeadAlgorithm _algorithm;
    private readonly byte[] _key = GC.AllocateArray<byte>(KeyRing.KeyBytes, pinned: true);
    private nint _encryptContext;
    private nint _decryptContext;

    public LibCryptoCipher(LibCrypto library, ReadOnlySpan<byte> key, AeadAlgorithm algorithm)
    {
        _library = library;
        _algorithm = algorithm;
        key.CopyTo(_key);
    }

    ~LibCryptoCipher() => FreeContexts();

    /// <summary>Exposes the key buffer so that a test can check that it is zeroed.</summary>
    internal ReadOnlySpan<byte> KeyMemory => _key;

    public void Seal(ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> plaintext, Span<byte> sealedBytes)
    {
        Invariant.Holds(
            nonce.Length == 12 && sealedBytes.Length == plaintext.Length + ICipher.TagBytes, "LINKS-1",
            $"nonce {nonce.Length}, text {plaintext.Length}, sealed {sealedBytes.Length} bytes");
        if (_encryptContext == 0) _encryptContext = _library.NewContext(_algorithm, _key, encrypt: true);
        if (!_library.Seal(_encryptContext, nonce, associatedData, plaintext, sealedBytes))
            throw new CryptographicException("libcrypto failed to encrypt a datagram");
        GC.KeepAlive(this);
    }

    public bool TryOpen(ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> sealedBytes, Span<byte> plaintext)
    {
        if (nonce.Length != 12 || sealedBytes.Length != plaintext.Length + ICipher.TagBytes) return false;
        if (_decryptContext == 0) _decryptContext = _library.NewContext(_algorithm, _key, encrypt: false);
        var opened = _library.TryOpen(_decryptContext, nonce, associatedData, sealedBytes, plaintext);
        GC.KeepAlive(this);
        return opened;
    }

    public void Dispose()
    {
        FreeContexts();
        GC.SuppressFinalize(this);
    }

    private void FreeContexts()
    {
        CryptographicOperations.ZeroMemory(_key);
        if (_encryptContext != 0) _library.FreeContext(_encryptContext);
        if (_decryptContext != 0) _library.FreeContext(_decryptContext);
        _encryptContext = _decryptContext = 0;
    }
}

/// <summary>A cipher for one key on top of the .NET AEAD classes. It avoids their Decrypt methods, which throw on a wrong tag.</summary>
/// <remarks>
/// Both algorithms XOR the data with a key stream. Encrypting the ciphertext with the same nonce therefore yields the plaintext, and
/// encrypting that plaintext yields the expected tag.
/// </remarks>
internal sealed class FrameworkCipher : ICipher
{
    private readonly AesGcm? _aes;
    private readonly ChaCha20Poly1305? _chaCha;
    public FrameworkCipher(ReadOnlySpan<byte> key, AeadAlgorithm algorithm)
    {
        if (algorithm == AeadAlgorithm.AesGcm) _aes = new AesGcm(key, ICipher.TagBytes);
        else _chaCha = new ChaCha20Poly1305(key);
    }

    public void Seal(ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> plaintext, Span<byte> sealedBytes)
    {
        var text = sealedBytes[..plaintext.Length];
        var tag = sealedBytes[plaintext.Length..];
        if (_aes is not null) _aes.Encrypt(nonce, plaintext, text, tag, associatedData);
        else _chaCha?.Encrypt(nonce, plaintext, text, tag, associatedData);
    }

    public bool TryOpen(ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> sealedBytes, Span<byte> plaintext)
    {
        if (nonce.Length != 12 || sealedBytes.Length != plaintext.Length + ICipher.TagBytes) return false;
        var rented = ArrayPool<byte>.Shared.Rent(sealedBytes.Length);
        var scratch = rented.AsSpan(0, sealedBytes.Length);
        Seal(nonce, associatedData, sealedBytes[..plaintext.Length], scratch);
        scratch[..plaintext.Length].CopyTo(plaintext);
        Seal(nonce, associatedData, plaintext, scratch);
        var isAuthentic = CryptographicOperations.FixedTimeEquals(scratch[plaintext.Length..], sealedBytes[plaintext.Length..]);
        if (!isAuthentic) plaintext.Clear();
        ArrayPool<byte>.Shared.Return(rented);
        return isAuthentic;
    }

    public void Dispose()
    {
        _aes?.Dispose();
        _chaCha?.Dispose();
    }
}
