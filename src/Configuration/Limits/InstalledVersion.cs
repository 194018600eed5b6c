using System.Globalization;
using System.Security.Cryptography;

namespace Membership.Settings;

/// <summary>Records which version of the managed configuration a node has installed.</summary>
/// <param name="Version">The number of the version.</param>
/// <param name="BundleDigest">The SHA-256 of the bundle, in lower-case hexadecimal.</param>
/// <param name="FileDigest">The SHA-256 of the configuration file as it was installed. A later edit shows as a difference.</param>
public sealed record InstalledVersion(ulong Version, string BundleDigest, string FileDigest)
{
    /// <summary>What follows the name of an edited file in the name of its copy.</summary>
    public const string CopyInfix = ".edited-";

    /// <summary>Returns the SHA-256 of the content, in lower-case hexadecimal.</summary>
    public static string DigestOf(ReadOnlySpan<byte> content) => Convert.ToHexStringLower(SHA256.HashData(content));

    /// <summary>Returns the name under which an edited file is kept when an installation replaces it.</summary>
    public static string NameCopy(string name, ReadOnlySpan<byte> content) => name + CopyInfix + DigestOf(content)[..12];

    /// <summary>Parses the result of <see cref="Format"/>, or returns null.</summary>
    public static InstalledVersion? Parse(string text) =>
        text.Trim().Split(' ') is [var number, { Length: 64 } bundle, { Length: 64 } file]
        && ulong.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out var version)
            ? new InstalledVersion(version, bundle, file)
            : null;

    /// <summary>Returns the content of the file: one line with the three values.</summary>
    public string Format() => string.Create(CultureInfo.InvariantCulture, $"{Version} {BundleDigest} {FileDigest}\n");
}
