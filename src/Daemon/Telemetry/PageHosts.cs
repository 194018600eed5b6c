using System.Net;
using System.Net.Sockets;
using Membership.Daemon.Configuration;

namespace Membership.Daemon.Telemetry;

/// <summary>The <c>Host</c> headers under which the page shows details. This check defeats DNS rebinding by a foreign web site.</summary>
/// <param name="current">Provides the node names.</param>
/// <param name="hostName">This host's name, short or fully qualified.</param>
/// <param name="resolve">Returns the canonical name of a host, as <c>hostname --fqdn</c> does.</param>
/// <param name="time">Expires the result of that lookup.</param>
internal sealed class PageHosts(CurrentConfiguration current, string hostName, Func<string, Task<string>> resolve, TimeProvider time)
{
    private static readonly TimeSpan LookupLifetime = TimeSpan.FromMinutes(1);

    private readonly IReadOnlyList<string> _configured = current.Value.Api.PageHosts;
    private readonly Lock _gate = new();
    private Task<string>? _lookup;
    private long _lookupStarted;

    /// <summary>Uses this host's name and resolver.</summary>
    public static PageHosts Of(CurrentConfiguration current) =>
        new(current, Dns.GetHostName(), static async name => (await Dns.GetHostEntryAsync(name)).HostName, TimeProvider.System);

    /// <summary>True for an IP address, <c>localhost</c>, a node name, this host's own names and those in <c>api.page_hosts</c>.</summary>
    /// <param name="host">The header without its port.</param>
    /// <param name="cancellationToken">Stops waiting for the resolver.</param>
    public async Task<bool> AllowsAsync(string host, CancellationToken cancellationToken)
    {
        var name = host.TrimEnd('.');
        if (IPAddress.TryParse(host.Trim('[', ']'), out _) || Is("localhost") || Is(hostName)) return true;
        if (_configured.Any(Is) || current.Value.Nodes.Any(node => Is(node.Name))) return true;
        // The resolver is asked only for a name that can be this host's own, so the start of the daemon never depends on DNS.
        if (!name.StartsWith($"{hostName}.", StringComparison.OrdinalIgnoreCase)) return false;
        try
        {
            return Is(await FullNameAsync().WaitAsync(cancellationToken));
        }
        catch (SocketException)
        {
            return false;   // the host name does not resolve; the refusal points to api.page_hosts
        }

        bool Is(string allowed) => name.Equals(allowed.TrimEnd('.'), StringComparison.OrdinalIgnoreCase);
    }

    private Task<string> FullNameAsync()
    {
        lock (_gate)
        {
            if (_lookup is { } last && (!last.IsCompleted || time.GetElapsedTime(_lookupStarted) < LookupLifetime)) return last;
            _lookupStarted = time.GetTimestamp();
            return _lookup = resolve(hostName);
        }
    }
}
