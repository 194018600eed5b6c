using System.Security.Cryptography;
using Membership.Node.Distribution;
using Membership.Quorum;

namespace Membership.Daemon.Distribution;

/// <summary>The files in a <see cref="Bundle"/>.</summary>
/// <param name="File">The configuration file, byte for byte.</param>
/// <param name="Secrets">The secret files beside it, by name.</param>
internal sealed record BundleContent(byte[] File, IReadOnlyDictionary<string, byte[]> Secrets)
{
    private const byte Format = 1;

    /// <summary>The number of random bytes in a bundle. Without them, a password could be guessed from the digest.</summary>
    private const int SaltBytes = 32;

    /// <exception cref="InvalidDataException">The bundle has an unknown format.</exception>
    public static BundleContent Unpack(Bundle bundle)
    {
        var reader = new StateReader(bundle.Content.Span);
        if (reader.ReadByte() != Format || reader.ReadBlob().Length != SaltBytes) reader.MarkFailed();
        var file = reader.ReadBlob().ToArray();
        Dictionary<string, byte[]> secrets = [];
        for (var left = reader.ReadCount(2 * sizeof(uint)); left > 0; left--) secrets[reader.ReadString()] = reader.ReadBlob().ToArray();
        return reader.IsComplete
            ? new BundleContent(file, secrets)
            : throw new InvalidDataException("the bundle has a format that this release cannot read. Upgrade this node.");
    }

    /// <summary>Creates a bundle with a new digest.</summary>
    public Bundle Pack()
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

        return new Bundle(writer.ToArray());
    }

    /// <summary>Returns the names of the secrets that the other content lacks or has with another value.</summary>
    public IEnumerable<string> ListSecretsChangedFrom(BundleContent? other) =>
        Secrets.Keys.Where(name => other?.Secrets.GetValueOrDefault(name)?.SequenceEqual(Secrets[name]) != true)
            .Order(StringComparer.Ordinal);
}
