using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Membership.Client;

namespace Membership.DistributedLock;

/// <summary>Maps arbitrary strings to distinct, valid lock names. A name that is already valid stays unchanged.</summary>
internal static class ClusterLockNames
{
    /// <summary>Occurs in every generated name. A given name that contains the marker is hashed, so the two cannot collide.</summary>
    private const string Marker = "#dl:";

    private const string GateSuffix = Marker + "gate";
    private const int ReadablePrefixMax = 32;

    public static string ForLock(string name) => Fit(name, LockClient.NameBytesMax);

    public static string ForWriterGate(string name) => Fit(name, LockClient.NameBytesMax - GateSuffix.Length) + GateSuffix;

    private static string Fit(string name, int bytesMax)
    {
        ArgumentNullException.ThrowIfNull(name);
        var bytes = Encoding.UTF8.GetBytes(name);

        // An unpaired surrogate does not survive the conversion to UTF-8.
        var isValid = bytes.Length > 0 && bytes.Length <= bytesMax && Encoding.UTF8.GetString(bytes) == name;
        return isValid && !name.Contains(Marker, StringComparison.Ordinal) ? name : Hash(name);
    }

    private static string Hash(string name)
    {
        var codeUnits = new byte[name.Length * sizeof(char)];
        for (var i = 0; i < name.Length; i++) BinaryPrimitives.WriteUInt16LittleEndian(codeUnits.AsSpan(i * sizeof(char)), name[i]);
        var prefix = string.Concat(name.Take(ReadablePrefixMax).Select(static letter => letter is >= ' ' and <= '~' ? letter : '_'));
        return prefix + Marker + Convert.ToHexString(SHA256.HashData(codeUnits));
    }
}
