using System.Net;
using System.Net.Sockets;

namespace Membership.Daemon.Telemetry;

/// <summary>
/// The allow list of <c>Host</c> headers for which the web page shows details. It protects against DNS rebinding attacks from other web
/// sites.
/// </summary>
/// <param name="current">The active configuration, which provides the node names.</param>
/// <param name="hostName">This host's name, short or fully qualified.</param>
/// <param name="resolve">Returns the canonical name of a host, as <c>hostname --fqdn</c> does.</param>
/// <param name="time">The clock that expires the cached canonical name.</param>
internal sealed class HostHeaderAllowList(
    CurrentConfiguration current, string hostName, Func<string, Task<string>> resolve, TimeProvider time)
{
    private static readonly TimeSpan LookupLifetime = TimeSpan.FromMinutes(1);

    private readonly IReadOnlyList<string> _configuredHosts = current.Value.Api.PageHostNames;
    private readonly Lock _gate = new();
    private Task<string>? _lookup;
    private long _lookupStarted;

    /// <summary>Creates an allow list that uses this host's name and the system resolver.</summary>
    public static HostHeaderAllowList Create(CurrentConfiguration current) =>
        new(current, Dns.GetHostName(), static async name => (await Dns.GetHostEntryAsync(name)).HostName, TimeProvider.System);

    /// <summary>
    /// Returns true for an IP address, <c>localhost</c>, a node name, one of this host's own names or a name in <c>api.page_hosts</c>.
    /// </summary>
    /// <param name="host">The value of the Host header without the port.</param>
    /// <param name="cancellationToken">Cancels the wait for the resolver.</param>
    public async Task<bool> AllowsAsync(string host, CancellationToken cancellationToken)
    {
        var name = host.TrimEnd('.');
        if (IPAddress.TryParse(host.Trim('[', ']'), out _) || Matches("localhost") || Matches(hostName)) return true;
        if (_configuredHosts.Any(Matches) || current.Value.Nodes.Any(node => Matches(node.Name))) return true;
        // DNS is queried lazily and only for a name that could be this host's own, so daemon startup never depends on DNS.
        if (!name.StartsWith($"{hostName}.", StringComparison.OrdinalIgnoreCase)) return false;
        try
        {
            return Matches(await ResolveFullNameAsync().WaitAsync(cancellationToken));
        }
        catch (SocketException)
        {
            return false;   // The host name does not resolve. The error response points to api.page_hosts.
        }

        bool Matches(string allowed) => name.Equals(allowed.TrimEnd('.'), StringComparison.OrdinalIgnoreCase);
    }

    private Task<string> ResolveFullNameAsync()
    {
        lock (_gate)
        {
            if (_lookup is { } last && (!last.IsCompleted || time.GetElapsedTime(_lookupStarted) < LookupLifetime)) return last;
            _lookupStarted = time.GetTimestamp();
            return _lookup = resolve(hostName);
        }
    }
}
