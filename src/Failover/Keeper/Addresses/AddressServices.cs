using Membership.Keeper.Routers;

namespace Membership.Keeper.Addresses;

/// <summary>The parts of the keeper that all virtual IPs share.</summary>
internal sealed record AddressServices(
    InterfaceMonitor Interfaces, NeighbourListenerPool Listeners, VirtualMacDevices MacDevices, VirtualRouters Routers,
    ContestedAddresses Contested, AddressBatcher Batcher, AddressRemover Remover);
