using System.Security.Cryptography;
using Membership.Linux;

namespace Membership.Configuration;

/// <summary>A file in which <c>mbr cluster restore</c> leaves a part of a backup for the daemon's first start.</summary>
/// <remarks>The file has a magic string, the content, and the SHA-256 of the content.</remarks>
public abstract class RestoreFile(string location)
{
    /// <summary>The end of the names of these files.</summary>
    public const string Suffix = ".restored";

    public string Location { get; } = location;

    /// <exception cref="IOException">The file cannot be deleted.</exception>
    /// <exception cref="UnauthorizedAccessException">Permission was denied.</exception>
    public void Delete()
    {
        if (!File.Exists(Location)) return;
        File.Delete(Location);
        AtomicFile.FlushParentDirectory(Location);
    }

    protected static byte[] Frame(ReadOnlySpan<byte> magic, byte[] content) => [.. magic, .. content, .. SHA256.HashData(content)];

    /// <summary>Returns the decoded content, or null if there is no file.</summary>
    /// <param name="decode">Returns null if the content is malformed.</param>
    protected T? ReadFramed<T>(ReadOnlySpan<byte> magic, Func<ReadOnlySpan<byte>, T?> decode)
        where T : class
    {
        if (!File.Exists(Location)) return null;
        ReadOnlySpan<byte> bytes = File.ReadAllBytes(Location);
        var isIntact = bytes.Length > magic.Length + SHA256.HashSizeInBytes && bytes.StartsWith(magic)
            && bytes.EndsWith(SHA256.HashData(bytes[magic.Length..^SHA256.HashSizeInBytes]));
        return (isIntact ? decode(bytes[magic.Length..^SHA256.HashSizeInBytes]) : null) ?? throw new IOException($"{Location} is damaged");
    }
}
