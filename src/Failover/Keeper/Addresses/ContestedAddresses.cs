using System.Collections.Concurrent;
using System.Net;

namespace Membership.Keeper.Addresses;

/// <summary>The addresses that this keeper has released to a host that replied late, and has not found free since. Thread-safe.</summary>
internal sealed class ContestedAddresses
{
    private readonly ConcurrentDictionary<IPAddress, bool> _addresses = new();

    public bool Contains(IPAddress address) => _addresses.ContainsKey(address);

    public void Add(IPAddress address) => _addresses[address] = true;

    public void Remove(IPAddress address) => _addresses.TryRemove(address, out _);
}
