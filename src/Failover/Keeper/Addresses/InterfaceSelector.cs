using System.Net;

namespace Membership.Keeper.Addresses;

/// <summary>Selects the interface of a virtual IP whose settings name none.</summary>
/// <remarks>
/// The route to the address decides. But a network service removes a subnet with its carrier, and the route then leads to another network.
/// So a different interface is accepted only if the network has evidently moved there.
/// </remarks>
internal sealed class InterfaceSelector(InterfaceMonitor interfaces, InterfaceMemory memory)
{
    /// <exception cref="ResourceException">No interface is on the address's network now.</exception>
    public HostInterface Select(IPAddress address)
    {
        var own = interfaces.ListHostAddresses(address).ToList();
        var earlier = memory.Find(address);
        var owner = interfaces.FindInterfaceWithAddress(address);
        if ((owner ?? FindDisconnectedSubnet(address, own) ?? interfaces.FindByRoute(address)) is { } found)
        {
            var nic = interfaces.FindParent(found) ?? found;
            var nearest = own.Find(each => each.Interface == nic.Index);
            var choice = nearest is null
                ? null
                : new InterfaceChoice(nic.Name, nearest.Address, nearest.Subnet.Contains(address) ? nearest.PrefixLength : 0);
            if (earlier is null || (choice is not null && Replaces(choice, earlier, own)))
            {
                if (choice is not null) memory.Set(address, choice);
                return nic;
            }

            if (owner is not null || nic.Name == earlier.Interface) return nic;
        }

        if (earlier is null) throw new ResourceException($"this node has no route to {address}; set the interface explicitly");
        return interfaces.FindByName(earlier.Interface) is { } former && !interfaces.HasCarrier(former)
            ? former
            : throw new ResourceException(
                $"this node has no route to {address} on {earlier.Interface} any more; restore that network, set the interface, "
                + $"or delete {memory.FilePath} and restart the keeper");
    }

    /// <summary>An interface that is down keeps its IPv4 addresses, but not their routes.</summary>
    private HostInterface? FindDisconnectedSubnet(IPAddress address, List<InterfaceAddress> own)
    {
        var inSubnet = own.Where(each => each.Subnet.Contains(address)).Select(each => interfaces.FindByIndex(each.Interface))
            .OfType<HostInterface>().ToList();
        return inSubnet.Exists(interfaces.HasCarrier) ? null : inSubnet.FirstOrDefault();
    }

    private bool Replaces(InterfaceChoice choice, InterfaceChoice earlier, List<InterfaceAddress> own)
    {
        if (choice.HostAddress.Equals(earlier.HostAddress)) return true;
        if (choice.PrefixLength > 0) return choice.PrefixLength >= earlier.PrefixLength || choice.Interface == earlier.Interface;

        // Outside every subnet, a route that changes while its interface is intact was changed on purpose.
        return earlier.PrefixLength == 0 && interfaces.FindByName(earlier.Interface) is { } former && interfaces.HasCarrier(former)
            && own.Exists(each => each.Interface == former.Index);
    }
}
