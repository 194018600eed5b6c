using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;

namespace Membership.Keeper.Addresses;

/// <summary>
/// Tracks the host's network interfaces and addresses through netlink notifications, and adds and removes addresses. One instance is shared
/// by all resources.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The instance and its thread live until the process exits.")]
internal sealed class InterfaceMonitor
{
    private const int LinkGroup = 0x1;
    private const int Ipv4AddressGroup = 0x10;
    private const int Ipv6AddressGroup = 0x100;
    private const int MessageBytesMax = 1 << 15;
    private const int DiscardPort = 9;
    private const int ReloadRetryMilliseconds = 100;

    private readonly Lock _gate = new();
    private readonly byte[] _message = new byte[MessageBytesMax];
    private readonly List<AddressWatch> _watches = [];
    private InterfaceTable _table = new();
    private Socket? _notificationSocket;
    private Netlink? _netlink;

    private sealed record AddressWatch(int InterfaceIndex, IPAddress Address, TaskCompletionSource Lost);

    /// <summary>Returns the network interface with the given name.</summary>
    /// <exception cref="ResourceException">The interface does not exist.</exception>
    public HostInterface GetByName(string name) => FindByName(name) ?? throw new ResourceException($"network interface {name} not found");

    public HostInterface? FindByName(string name) => Query(table => table.FindByName(name));

    /// <summary>Returns the interface on whose network a virtual IP is served. It is never the device of a virtual MAC address.</summary>
    /// <param name="name">The configured interface, or null to select it by route.</param>
    /// <exception cref="ResourceException">There is no such interface.</exception>
    public HostInterface GetServingInterface(string? name, IPAddress address)
    {
        var nic = name is null ? GetByRoute(address) : GetByName(name);
        return FindParent(nic) ?? nic;
    }

    /// <summary>Returns the parent of a virtual MAC address's device, or null for any other interface.</summary>
    public HostInterface? FindParent(HostInterface nic) =>
        nic.VirtualMacParent is { } index ? Query(table => table.FindByIndex(index)) : null;

    /// <summary>
    /// Returns the interface that already has a virtual IP, or null. A link-local address counts only on the configured interface.
    /// </summary>
    public HostInterface? FindCurrentOwner(string? name, IPAddress address) => address.IsIPv6LinkLocal && name is not null
        ? FindByName(name) is { } nic && HasAddress(nic, address) ? nic : null
        : FindInterfaceWithAddress(address);

    /// <summary>Returns the network interface through which this host routes to an address.</summary>
    /// <exception cref="ResourceException">There is no route to the address.</exception>
    public HostInterface GetByRoute(IPAddress address)
    {
        try
        {
            using var socket = new Socket(address.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(address, DiscardPort);   // Connecting a UDP socket only selects a route. Nothing is sent.
            var localAddress = ((IPEndPoint)socket.LocalEndPoint!).Address;   // Connect has bound the socket.
            if (FindInterfaceWithAddress(localAddress) is { } nic) return nic;
        }
        catch (SocketException)
        {
            // There is no route. The exception below reports that.
        }

        throw new ResourceException($"this node has no route to {address}; set the interface explicitly");
    }

    /// <summary>Returns the interface on which an address is configured, or null if there is none.</summary>
    public HostInterface? FindInterfaceWithAddress(IPAddress address) => Query(table => table.FindInterfaceWithAddress(address));

    /// <summary>Returns the interface and prefix length with which an address is configured, or null if it is not.</summary>
    public (HostInterface Interface, int PrefixLength)? FindAssignment(IPAddress address) => Query(table => table.FindAssignment(address));

    /// <summary>Returns whether the interface is up and has a carrier (link).</summary>
    public bool HasCarrier(HostInterface nic) => Query(table => table.HasCarrier(nic.Index));

    /// <summary>Returns whether the address is configured on the interface.</summary>
    public bool HasAddress(HostInterface nic, IPAddress address) => Query(table => table.HasAddress(nic.Index, address));

    /// <summary>Returns whether a MAC address belongs to any interface of this host.</summary>
    public bool IsLocalMac(ReadOnlyMemory<byte> mac) => Query(table => table.IsLocalMac(mac.Span));

    /// <summary>Returns the prefix length of the interface's subnet that contains the address.</summary>
    /// <exception cref="ResourceException">No subnet of the interface contains the address.</exception>
    public int GetPrefixLength(HostInterface nic, IPAddress address) =>
        Query(table => table.FindPrefixLength(nic.Index, address))
        ?? throw new ResourceException($"{address} is not in any subnet of {nic.Name}; add a prefix length, for example {address}/24");

    /// <summary>Adds an address to an interface. Returns 0 or an errno.</summary>
    public int AddAddress(HostInterface nic, IPAddress address, int prefixLength) =>
        SendRequest(nic, address, nic.BuildAddRequest(address, prefixLength));

    /// <summary>
    /// Updates an existing address to have the settings that <see cref="AddAddress"/> would give it. Returns 0 or an errno.
    /// </summary>
    public int UpdateAddress(HostInterface nic, IPAddress address, int prefixLength) =>
        SendRequest(nic, address, nic.BuildUpdateRequest(address, prefixLength));

    /// <summary>Removes an address from an interface. Returns 0 or an errno.</summary>
    public int RemoveAddress(HostInterface nic, IPAddress address, int prefixLength) =>
        SendRequest(nic.BuildRemoveRequest(address, prefixLength));

    /// <summary>Completes when the interface loses the address or its carrier.</summary>
    public Task WaitForAddressOrLinkLossAsync(HostInterface nic, IPAddress address, CancellationToken cancellationToken)
    {
        var watch = new AddressWatch(nic.Index, address, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        lock (_gate)
        {
            ApplyNotifications();
            if (IsLost(watch)) return Task.CompletedTask;
            _watches.Add(watch);
        }

        return WaitAsync(watch, cancellationToken);
    }

    private async Task WaitAsync(AddressWatch watch, CancellationToken cancellationToken)
    {
        try
        {
            await watch.Lost.Task.WaitAsync(cancellationToken);
        }
        finally
        {
            lock (_gate) _watches.Remove(watch);
        }
    }

    private int SendRequest(HostInterface nic, IPAddress address, byte[] message)
    {
        // The result is ignored: if this fails, adding the address fails too.
        if (address.AddressFamily is AddressFamily.InterNetwork && !PromotesSecondaries(nic))
            _ = SendRequest(nic.BuildPromoteSecondariesRequest());
        return SendRequest(message);
    }

    private bool IsLost(AddressWatch watch) =>
        !_table.HasCarrier(watch.InterfaceIndex) || !_table.HasAddress(watch.InterfaceIndex, watch.Address);

    private static bool PromotesSecondaries(HostInterface nic)
    {
        try
        {
            return new[] { nic.Name, "all" }.Any(
                static name => File.ReadAllText($"/proc/sys/net/ipv4/conf/{name}/promote_secondaries").StartsWith('1'));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>Sends a routing netlink request. Returns 0 or an errno.</summary>
    public int SendRequest(byte[] message)
    {
        lock (_gate) return (_netlink ??= new Netlink(Netlink.RouteProtocol)).SendAndReceive(message);
    }

    private T Query<T>(Func<InterfaceTable, T> query)
    {
        lock (_gate)
        {
            ApplyNotifications();
            return query(_table);
        }
    }

    /// <summary>
    /// Applies pending netlink notifications. The kernel sends them before it acknowledges a change, so callers always see their own
    /// changes.
    /// </summary>
    private void ApplyNotifications()
    {
        if (_notificationSocket is null)
        {
            _notificationSocket = Netlink.Open(Netlink.RouteProtocol, LinkGroup | Ipv4AddressGroup | Ipv6AddressGroup);
            new Thread(Run) { IsBackground = true, Name = "cards" }.Start();
        }

        var isChanged = false;
        while (_notificationSocket.Poll(0, SelectMode.SelectRead))
        {
            isChanged = true;
            try
            {
                _table.ApplyMessages(_message.AsMemory(0, _notificationSocket.Receive(_message)));
            }
            catch (SocketException e) when (e.SocketErrorCode is SocketError.NoBufferSpaceAvailable)
            {
                _table = new InterfaceTable();   // The socket buffer overflowed and notifications were lost. Reload everything.
            }
        }

        if (_table.IsLoaded && !isChanged) return;
        if (!_table.IsLoaded) _table = InterfaceTable.Load(_netlink ??= new Netlink(Netlink.RouteProtocol));
        foreach (var watch in _watches.Where(IsLost)) watch.Lost.TrySetResult();
    }

    private void Run()
    {
        for (var isLoaded = true; ; isLoaded = TryApplyNotifications())
        {
            if (isLoaded) _notificationSocket!.Poll(-1, SelectMode.SelectRead);   // The socket is opened before this thread starts.
            else Thread.Sleep(ReloadRetryMilliseconds);
        }
    }

    private bool TryApplyNotifications()
    {
        try
        {
            lock (_gate) ApplyNotifications();
            return true;
        }
        catch (ResourceException)
        {
            return false;   // Queries report the error themselves. Watchers are notified after the next successful reload.
        }
    }
}
