using System.Security.Cryptography;
using Membership.Links;

namespace Membership.Daemon.Configuration.Keys;

/// <summary>
/// A temporary P-256 key pair with which a node receives a new cluster key. Someone who has the old key and records the traffic cannot read
/// the new one.
/// </summary>
internal sealed class KeySealer : IDisposable
{
    private const int SecretBytes = 32;
    private const int TagBytes = 16;
    private const int NonceBytes = 12;   // all zero, because each derived key encrypts one message

    private readonly ECDiffieHellman _pair = ECDiffieHellman.Create(ECCurve.NamedCurves.nistP256);

    public byte[] PublicKey => _pair.ExportSubjectPublicKeyInfo();

    public static byte[] GenerateSecret() => RandomNumberGenerator.GetBytes(SecretBytes);

    /// <summary>Returns a digest that identifies a key and reveals nothing about it.</summary>
    public static string GetFingerprint(ClusterKey key) =>
        Convert.ToHexStringLower(HMACSHA256.HashData(key.Secret, "membership key fingerprint 1"u8));

    /// <summary>Returns the encrypted secret, its tag and the sender's public key. Returns no bytes if the public key is invalid.</summary>
    public static byte[] Seal(byte[] secret, byte[] publicKey)
    {
        using var sender = new KeySealer();
        var (encrypted, tag) = (new byte[SecretBytes], new byte[TagBytes]);
        try
        {
            using var cipher = sender.DeriveCipher(publicKey);
            cipher.Encrypt(new byte[NonceBytes], secret, encrypted, tag);
            return [.. encrypted, .. tag, .. sender.PublicKey];
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException)
        {
            return [];   // The receiver refuses it.
        }
    }

    /// <summary>Returns the secret, or null if the envelope was not sealed for this key pair.</summary>
    public byte[]? Open(ReadOnlySpan<byte> envelope)
    {
        if (envelope.Length <= SecretBytes + TagBytes) return null;
        try
        {
            var secret = new byte[SecretBytes];
            using var cipher = DeriveCipher(envelope[(SecretBytes + TagBytes)..]);
            cipher.Decrypt(new byte[NonceBytes], envelope[..SecretBytes], envelope.Slice(SecretBytes, TagBytes), secret);
            return secret;
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException)
        {
            return null;
        }
    }

    public void Dispose() => _pair.Dispose();

    private AesGcm DeriveCipher(ReadOnlySpan<byte> publicKey)
    {
        using var other = ECDiffieHellman.Create();
        other.ImportSubjectPublicKeyInfo(publicKey, out _);
        using var otherKey = other.PublicKey;
        var label = "membership key rotation 1"u8.ToArray();
        return new AesGcm(_pair.DeriveKeyFromHash(otherKey, HashAlgorithmName.SHA256, label, null), TagBytes);
    }
}
