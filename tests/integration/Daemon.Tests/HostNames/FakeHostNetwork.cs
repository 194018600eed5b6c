using System.Collections.Concurrent;
using System.Net;
using Membership.Daemon.HostNames;
using Membership.Linux;

namespace Membership.Daemon.Tests.HostNames;

/// <summary>A resolver and a host whose answers and addresses the test sets. Addresses are separated by spaces.</summary>
internal sealed class FakeHostNetwork(string localAddresses) : IHostNetwork
{
    public ConcurrentDictionary<string, string> Records { get; init; } = [];

    public ConcurrentQueue<string> Queries { get; } = [];

    /// <summary>The host's addresses. The last one is the source address of every route.</summary>
    public string LocalAddresses { get; set; } = localAddresses;

    /// <summary>True if lookups never finish.</summary>
    public bool IsSilent { get; set; }

    public Task<HostLookup> ResolveAsync(string name)
    {
        Queries.Enqueue(name);
        if (IsSilent) return new TaskCompletionSource<HostLookup>().Task;
        return Task.FromResult(Records.TryGetValue(name, out var text) ? new HostLookup(Parse(text)) : new HostLookup([], "no such name"));
    }

    public bool HasAddress(IPAddress address) => Parse(LocalAddresses).Contains(address);

    public IPAddress? FindSourceAddress(IPEndPoint peer) => Parse(LocalAddresses)[^1];

    private static List<IPAddress> Parse(string text) => [.. text.Split(' ').Select(IPAddress.Parse)];
}
