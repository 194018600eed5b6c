using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace Membership.Links;

/// <summary>Bindings for the AEAD functions of OpenSSL's libcrypto, resolved once per process.</summary>
internal sealed unsafe class LibCrypto
{
    /// <summary>EVP_CTRL_AEAD_SET_IVLEN, EVP_CTRL_AEAD_GET_TAG and EVP_CTRL_AEAD_SET_TAG of evp.h.</summary>
    private const int SetNonceLength = 0x9, GetTag = 0x10, SetTag = 0x11;

    private readonly delegate* unmanaged<nint> _newContext;
    private readonly delegate* unmanaged<nint, void> _freeContext;
    private readonly delegate* unmanaged<nint> _aesGcm;
    private readonly delegate* unmanaged<nint> _chaCha;
    private readonly delegate* unmanaged<nint, nint, nint, byte*, byte*, int, int> _init;
    private readonly delegate* unmanaged<nint, byte*, int*, byte*, int, int> _update;
    private readonly delegate* unmanaged<nint, byte*, int*, int> _final;
    private readonly delegate* unmanaged<nint, int, int, void*, int> _control;
    private readonly delegate* unmanaged<void> _clearErrors;

    /// <summary>The library names of OpenSSL 3.x and 1.1, in the order in which they are tried.</summary>
    private static readonly string[] LibraryNames = ["libcrypto.so.3", "libcrypto.so.1.1"];

    private LibCrypto(nint library)
    {
        _newContext = (delegate* unmanaged<nint>)NativeLibrary.GetExport(library, "EVP_CIPHER_CTX_new");
        _freeContext = (delegate* unmanaged<nint, void>)NativeLibrary.GetExport(library, "EVP_CIPHER_CTX_free");
        _aesGcm = (delegate* unmanaged<nint>)NativeLibrary.GetExport(library, "EVP_aes_256_gcm");
        _chaCha = (delegate* unmanaged<nint>)NativeLibrary.GetExport(library, "EVP_chacha20_poly1305");
        _init = (delegate* unmanaged<nint, nint, nint, byte*, byte*, int, int>)NativeLibrary.GetExport(library, "EVP_CipherInit_ex");
        _update = (delegate* unmanaged<nint, byte*, int*, byte*, int, int>)NativeLibrary.GetExport(library, "EVP_CipherUpdate");
        _final = (delegate* unmanaged<nint, byte*, int*, int>)NativeLibrary.GetExport(library, "EVP_CipherFinal_ex");
        _control = (delegate* unmanaged<nint, int, int, void*, int>)NativeLibrary.GetExport(library, "EVP_CIPHER_CTX_ctrl");
        _clearErrors = (delegate* unmanaged<void>)NativeLibrary.GetExport(library, "ERR_clear_error");
    }

    /// <summary>The loaded library, or null if libcrypto cannot be loaded.</summary>
    public static LibCrypto? Instance { get; } = TryLoad();

    /// <summary>Creates a cipher context and sets up its key schedule. <see cref="FreeContext"/> wipes and frees it.</summary>
    public nint NewContext(AeadAlgorithm algorithm, ReadOnlySpan<byte> key, bool encrypt)
    {
        var context = _newContext();
        if (context == 0) throw new CryptographicException("libcrypto could not allocate a cipher context");
        var cipher = algorithm == AeadAlgorithm.AesGcm ? _aesGcm() : _chaCha();
        fixed (byte* keyBytes = key)
        {
            if (_init(context, cipher, 0, null, null, encrypt ? 1 : 0) == 1
                && _control(context, SetNonceLength, 12, null) == 1
                && _init(context, 0, 0, keyBytes, null, encrypt ? 1 : 0) == 1) return context;
        }
        _freeContext(context);
        throw new CryptographicException($"libcrypto could not initialize {algorithm}");
    }

    /// <summary>Returns whether one of the library's active providers implements the algorithm.</summary>
    public bool Supports(AeadAlgorithm algorithm)
    {
        try
        {
            FreeContext(NewContext(algorithm, new byte[KeyRing.KeyBytes], encrypt: true));
            return true;
        }
        catch (CryptographicException)
        {
            _clearErrors();   // The thread's error queue is shared with TLS.
            return false;
        }
    }

    public void FreeContext(nint context) => _freeContext(context);

    public bool Seal(
        nint context, ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> plaintext, Span<byte> sealedBytes)
    {
        fixed (byte* nonceBytes = nonce, associated = associatedData, input = plaintext, output = sealedBytes)
        {
            int written;
            return _init(context, 0, 0, null, nonceBytes, -1) == 1
                && _update(context, null, &written, associated, associatedData.Length) == 1
                && (plaintext.Length == 0 || _update(context, output, &written, input, plaintext.Length) == 1)
                && _final(context, output + plaintext.Length, &written) == 1
                && _control(context, GetTag, ICipher.TagBytes, output + plaintext.Length) == 1;
        }
    }

    public bool TryOpen(
        nint context, ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> sealedBytes, Span<byte> plaintext)
    {
        var length = plaintext.Length;
        byte none;
        fixed (byte* nonceBytes = nonce, associated = associatedData, input = sealedBytes, text = plaintext)
        {
            int written;
            var output = length == 0 ? &none : text;
            return _init(context, 0, 0, null, nonceBytes, -1) == 1
                && _update(context, null, &written, associated, associatedData.Length) == 1
                && (length == 0 || _update(context, output, &written, input, length) == 1)
                && _control(context, SetTag, ICipher.TagBytes, input + length) == 1
                && _final(context, output + length, &written) == 1;
        }
    }

    private static LibCrypto? TryLoad()
    {
        foreach (var name in LibraryNames)
            if (NativeLibrary.TryLoad(name, out var library)) return new LibCrypto(library);
        return null;
    }
}
