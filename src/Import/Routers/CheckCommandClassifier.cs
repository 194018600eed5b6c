using System.Net;
using System.Text.RegularExpressions;

namespace Membership.Import.Routers;

/// <summary>Distinguishes commands that test the network from those that check a service on their own node.</summary>
internal static partial class CheckCommandClassifier
{
    private static readonly string[] PortScanners = ["nc", "ncat", "netcat"];

    /// <summary>Returns why a command does not check its own node, as a clause. Returns null if nothing suggests that.</summary>
    /// <param name="command">The program's path and its arguments.</param>
    /// <param name="machine">The local host, from which a script is read if it exists there.</param>
    public static string? FindRemoteTarget(IReadOnlyList<string> command, LocalHostFacts machine)
    {
        var program = Path.GetFileName(command[0]);
        var script = (machine.ReadScript(command[0]) ?? "").Split('\n').Where(static line => !line.TrimStart().StartsWith('#'));
        if (script.Append(string.Join(' ', command)).Any(ConnectivityProgramPattern().IsMatch)) return "it tests connectivity";

        var hosts = command.Skip(1).SelectMany(static argument => argument.Split(' ')).Select(FindHost).OfType<string>();
        if (PortScanners.Contains(program) && command.Count > 2 && char.IsAsciiLetter(command[^2][0])) hosts = hosts.Append(command[^2]);
        return hosts.FirstOrDefault(static host => !IsLocal(host)) is { } remote
            ? $"it tests {remote}, which is the same host from every node; to check each node's own service, use 127.0.0.1"
            : null;
    }

    /// <summary>Returns whether a host name or address means the node on which the command runs.</summary>
    private static bool IsLocal(string host) =>
        host is "localhost" or "0.0.0.0" || (IPAddress.TryParse(host, out var address) && IPAddress.IsLoopback(address));

    private static string? FindHost(string argument) =>
        HostPattern().Match(argument) is { Success: true } match ? match.Groups["host"].Value : null;

    // The program needs an option or a host after it, unlike the word in "redis-cli ping".
    [GeneratedRegex(@"(?<![\w.-])(ping6?|fping6?|arping|traceroute6?)\s+(-\w|[\w$""])")]
    private static partial Regex ConnectivityProgramPattern();

    // The host of a URL or of /dev/tcp, or an IPv4 address with an optional port or path.
    [GeneratedRegex(@"^([a-z]+://([^/]*@)?|<?/dev/tcp/)(?<host>\[[^\]]+\]|[^/:?#]+)|^(?<host>\d+\.\d+\.\d+\.\d+)($|[:/])")]
    private static partial Regex HostPattern();
}
