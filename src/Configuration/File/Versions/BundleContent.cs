using System.Security.Cryptography;
using Membership.Quorum;

namespace Membership.Configuration;

/// <summary>The files of one version of the managed configuration.</summary>
/// <param name="File">The configuration file, byte for byte.</param>
/// <param name="Secrets">The secret files beside it, by name.</param>
public sealed record BundleContent(byte[] File, IReadOnlyDictionary<string, byte[]> Secrets)
{
    private const byte Format = 1;

    /// <summary>The number of random bytes in a bundle. Without them, a password could be guessed from the digest.</summary>
    private const int SaltBytes = 32;

    /// <exception cref="InvalidDataException">The bundle has an unknown format.</exception>
    public static BundleContent Unpack(ReadOnlySpan<byte> bundle)
    {
        var reader = new StateReader(bundle);
        if (reader.ReadByte() != Format || reader.ReadBlob().Length != SaltBytes) reader.MarkFailed();
        var file = reader.ReadBlob().ToArray();
        Dictionary<string, byte[]> secrets = [];
        for (var left = reader.ReadCount(2 * sizeof(uint)); left > 0; left--) secrets[reader.ReadString()] = reader.ReadBlob().ToArray();
        return reader.IsComplete
            ? new BundleContent(file, secrets)
            : throw new InvalidDataException("the bundle has a format that this release cannot read. Upgrade this node.");
    }

    /// <summary>Returns the bytes of a bundle, which has a new digest each time.</summary>
    public byte[] Pack()
    {
        var writer = new StateWriter();
        writer.WriteByte(Format);
        writer.WriteBlob(RandomNumberGenerator.GetBytes(SaltBytes));
        writer.WriteBlob(File);
        writer.WriteUInt16(checked((ushort)Secrets.Count));
        foreach (var (name, secret) in Secrets)
        {
            writer.WriteString(name);
            writer.WriteBlob(secret);
        }

        return writer.ToArray();
    }

    /// <summary>Returns the names of the secrets that the other content lacks or has with another value.</summary>
    public IEnumerable<string> ListSecretsChangedFrom(BundleContent? other) =>
        Secrets.Keys.Where(name => other?.Secrets.GetValueOrDefault(name)?.SequenceEqual(Secrets[name]) != true)
            .Order(StringComparer.Ordinal);
}
