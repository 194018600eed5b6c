using System.Net;
using System.Net.NetworkInformation;
using Membership.Settings;
using Membership.Text;

namespace Membership.Import;

/// <summary>Facts about the local host that imported configuration files rely on but do not state.</summary>
/// <param name="HostName">The host name, as printed by <c>uname -n</c>.</param>
/// <param name="Addresses">The host's IP addresses, excluding the loopback interface.</param>
/// <param name="HasFile">Tests whether a file exists.</param>
public sealed record LocalHostFacts(string HostName, IReadOnlyList<LocalAddress> Addresses, Func<string, bool> HasFile)
{
    private const int TextBytesMax = 65_536;

    /// <summary>Reads a text file. Returns null if it is missing, unreadable, or too large to be hand-written (over 64 KiB).</summary>
    public Func<string, string?> ReadText { get; init; } = static _ => null;

    /// <summary>Tests whether a user exists.</summary>
    public Func<string, bool> HasUser { get; init; } = static _ => false;

    /// <summary>Returns the part of a program's path that a user other than root can change, or null.</summary>
    public Func<string, string?> FindPartOpenToOthers { get; init; } = static _ => null;

    /// <summary>The addresses on the loopback interface.</summary>
    public IReadOnlyList<IPAddress> LoopbackAddresses { get; init; } = [];

    /// <summary>A placeholder host with no name, addresses or files.</summary>
    public static LocalHostFacts Unknown { get; } = new("", [], static _ => false);

    private static readonly string[] SystemdUnitDirectories =
        ["/etc/systemd/system", "/run/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"];

    /// <summary>Inspects the real local host.</summary>
    public static LocalHostFacts Inspect() => new(
        Dns.GetHostName(),   // Environment.MachineName would truncate the name at the first dot.
        LinkSubnetChecker.GetLocalAddresses(),
        File.Exists)
    {
        LoopbackAddresses =
        [
            .. NetworkInterface.GetAllNetworkInterfaces().Where(static nic => nic.NetworkInterfaceType == NetworkInterfaceType.Loopback)
                .SelectMany(static nic => nic.GetIPProperties().UnicastAddresses).Select(static each => each.Address),
        ],
        ReadText = ReadSmallFile,
        HasUser = HostAccounts.MayExist,
        FindPartOpenToOthers = HostAccounts.FindPartOpenToOthers,
    };

    /// <inheritdoc cref="ReadText"/>
    internal static string? ReadSmallFile(string file)
    {
        try
        {
            return new FileInfo(file) is { Exists: true, Length: <= TextBytesMax }
                ? TextFileDecoder.Decode(File.ReadAllBytes(file))
                : null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;   // Treat an unreadable file as missing.
        }
    }

    /// <summary>Returns whether a systemd service unit of that name is installed on this host.</summary>
    public bool HasSystemdUnit(string name) => SystemdUnitDirectories.Any(folder => HasFile($"{folder}/{name}.service"));

    /// <summary>Returns the text of a script, or null if the file is missing or does not start with <c>#!</c>.</summary>
    public string? ReadScript(string path) => ReadText(path) is { } text && text.StartsWith("#!", StringComparison.Ordinal) ? text : null;
}
