using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;

namespace Membership.Keeper.Addresses;

/// <summary>An address to add to an interface, or to remove from it.</summary>
internal sealed record AddressEntry(HostInterface Interface, IPAddress Address, int PrefixLength, string? Label = null);

/// <summary>
/// Tracks the host's network interfaces and addresses through netlink notifications, and adds and removes addresses. One instance is shared
/// by all resources.
/// </summary>
/// <param name="memory">The interfaces that were selected for virtual IPs.</param>
[SuppressMessage("Design", "CA1001", Justification = "The instance and its thread live until the process exits.")]
internal sealed class InterfaceMonitor(InterfaceMemory memory)
{
    private const int LinkGroup = 0x1;
    private const int Ipv4AddressGroup = 0x10;
    private const int Ipv6AddressGroup = 0x100;
    private const int MessageBytesMax = 1 << 15;
    private const int DiscardPort = 9;
    private const int ReloadRetryMilliseconds = 100;

    /// <summary>The acknowledgements and the notifications of this many requests fit into the default buffer of a socket.</summary>
    private const int RequestsPerDatagram = 64;

    private readonly Lock _gate = new();
    private readonly byte[] _message = new byte[MessageBytesMax];
    private readonly List<AddressWatch> _watches = [];
    private readonly Dictionary<IPAddress, IPNetwork?> _virtualSubnets = [];
    private InterfaceTable _table = new();
    private InterfaceAddress[] _hostAddresses = [];
    private int[] _connected = [];
    private TaskCompletionSource _hostChanged = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Socket? _notificationSocket;
    private Netlink? _netlink;

    private sealed record AddressWatch(int InterfaceIndex, IPAddress Address, bool WasPresent)
    {
        public TaskCompletionSource Changed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    /// <summary>Completes when a carrier or one of the host's own addresses next comes or goes.</summary>
    public Task NextHostChange
    {
        get
        {
            lock (_gate) return _hostChanged.Task;
        }
    }

    /// <summary>Returns the network interface with the given name.</summary>
    /// <exception cref="ResourceException">The interface does not exist.</exception>
    public HostInterface GetByName(string name) => FindByName(name) ?? throw new ResourceException($"network interface {name} not found");

    public HostInterface? FindByName(string name) => Query(table => table.FindByName(name));

    public HostInterface? FindByIndex(int index) => Query(table => table.FindByIndex(index));

    /// <summary>Returns the interface on whose network a virtual IP is served. It is never the device of a virtual MAC address.</summary>
    /// <param name="name">The configured interface, or null to leave the choice to <see cref="InterfaceSelector"/>.</param>
    /// <exception cref="ResourceException">There is no such interface.</exception>
    public HostInterface GetServingInterface(string? name, IPAddress address)
    {
        var nic = name is null ? new InterfaceSelector(this, memory).Select(address) : GetByName(name);
        return FindParent(nic) ?? nic;
    }

    /// <summary>Returns the parent of a virtual MAC address's device, or null for any other interface.</summary>
    public HostInterface? FindParent(HostInterface nic) => nic.VirtualMacParent is { } index ? FindByIndex(index) : null;

    /// <summary>
    /// Returns the interface that already has a virtual IP, or null. A link-local address counts only on the configured interface.
    /// </summary>
    public HostInterface? FindCurrentOwner(string? name, IPAddress address) => address.IsIPv6LinkLocal && name is not null
        ? FindByName(name) is { } nic && HasAddress(nic, address) ? nic : null
        : FindInterfaceWithAddress(address);

    /// <summary>Returns the network interface through which this host routes to an address, or null if there is no route.</summary>
    public HostInterface? FindByRoute(IPAddress address)
    {
        try
        {
            using var socket = new Socket(address.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(address, DiscardPort);   // Connecting a UDP socket only selects a route. Nothing is sent.
            var localAddress = ((IPEndPoint)socket.LocalEndPoint!).Address;   // Connect has bound the socket.
            return FindInterfaceWithAddress(localAddress);
        }
        catch (SocketException)
        {
            return null;
        }
    }

    /// <summary>Records that an address is a virtual IP of this keeper, and so none of the host's own.</summary>
    /// <param name="subnet">The subnet of the address, or null if that is not known yet.</param>
    public void MarkVirtual(IPAddress address, IPNetwork? subnet)
    {
        lock (_gate)
        {
            _virtualSubnets[address] = subnet;
            if (_table.FindInterfaceWithAddress(address) is not null) NotifyWatchers();
        }
    }

    public void UnmarkVirtual(IPAddress address)
    {
        lock (_gate)
        {
            if (_virtualSubnets.Remove(address) && FindInterfaceWithAddress(address) is not null) NotifyWatchers();
        }
    }

    public bool IsVirtual(IPAddress address)
    {
        lock (_gate) return _virtualSubnets.ContainsKey(address);
    }

    /// <summary>Returns whether an address lies in the subnet of a virtual IP that runs on this node.</summary>
    public bool IsInVirtualSubnet(IPAddress address)
    {
        lock (_gate) return _virtualSubnets.Values.Any(subnet => subnet?.Contains(address) == true);
    }

    /// <summary>
    /// Returns the host's own global addresses of a virtual IP's family. Those whose subnet contains it come first, the narrowest in front.
    /// </summary>
    public IEnumerable<InterfaceAddress> ListHostAddresses(IPAddress virtualIp) =>
        from each in Query(_ => _hostAddresses)
        where each.Address.AddressFamily == virtualIp.AddressFamily && !each.Address.Equals(virtualIp)
        orderby each.Subnet.Contains(virtualIp) ? each.PrefixLength : 0 descending, each.Order
        select each;

    /// <summary>Returns the entries of an address on an interface, one for each prefix length.</summary>
    public List<InterfaceAddress> ListEntries(HostInterface nic, IPAddress address) =>
        Query(table => table.ListEntries(nic.Index, address));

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

    /// <summary>Adds addresses in few system calls. Returns 0 or an errno for each.</summary>
    public List<int> AddAddresses(IReadOnlyList<AddressEntry> entries) =>
        ChangeAddresses(entries, static each => each.Interface.BuildAddRequest(each.Address, each.PrefixLength, each.Label));

    /// <summary>Removes addresses in few system calls. Returns 0 or an errno for each.</summary>
    public List<int> RemoveAddresses(IReadOnlyList<AddressEntry> entries) =>
        ChangeAddresses(entries, static each => each.Interface.BuildRemoveRequest(each.Address, each.PrefixLength));

    private List<int> ChangeAddresses(IReadOnlyList<AddressEntry> entries, Func<AddressEntry, byte[]> buildRequest)
    {
        foreach (var (nic, address, _, _) in entries.DistinctBy(static each => (each.Interface.Index, each.Address.AddressFamily)))
            PromoteSecondaries(nic, address);
        List<int> errnos = [];
        var requests = entries.Select(buildRequest);
        lock (_gate)
        {
            foreach (var chunk in requests.Chunk(RequestsPerDatagram))
            {
                errnos.AddRange((_netlink ??= new Netlink(Netlink.RouteProtocol)).SendEach(chunk));
                TryApplyNotifications();
            }
        }

        return errnos;
    }

    /// <summary>
    /// Updates an existing address to have the settings that <see cref="AddAddresses"/> would give it. Returns 0 or an errno.
    /// </summary>
    public int UpdateAddress(HostInterface nic, IPAddress address, int prefixLength) =>
        SendRequest(nic, address, nic.BuildUpdateRequest(address, prefixLength));

    /// <summary>Removes an address from an interface. Returns 0 or an errno.</summary>
    public int RemoveAddress(HostInterface nic, IPAddress address, int prefixLength) =>
        SendRequest(nic, address, nic.BuildRemoveRequest(address, prefixLength));

    /// <summary>Begins to watch an address. Call this before looking at the interface, so that no change is missed.</summary>
    /// <returns>A task that completes when the address comes or goes, at the <see cref="NextHostChange"/>, or on cancellation.</returns>
    public async Task WatchAsync(HostInterface nic, IPAddress address, CancellationToken cancellationToken)
    {
        AddressWatch watch;
        lock (_gate) _watches.Add(watch = new AddressWatch(nic.Index, address, HasAddress(nic, address)));
        await watch.Changed.Task.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_gate) _watches.Remove(watch);
    }

    private int SendRequest(HostInterface nic, IPAddress address, byte[] message)
    {
        PromoteSecondaries(nic, address);
        return SendRequest(message);
    }

    /// <summary>The result is ignored: if this fails, the request for the address fails too.</summary>
    private void PromoteSecondaries(HostInterface nic, IPAddress address)
    {
        if (address.AddressFamily is AddressFamily.InterNetwork && !PromotesSecondaries(nic))
            _ = SendRequest(nic.BuildPromoteSecondariesRequest());
    }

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
    /// Applies pending netlink notifications. The kernel sends them before it acknowledges a change, so callers see their own changes.
    /// The exception is a new IPv6 address, which it reports some milliseconds later.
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
        NotifyWatchers();
    }

    private void NotifyWatchers()
    {
        InterfaceAddress[] own = [.. _table.Addresses.Where(each => each.IsGlobal && !_virtualSubnets.ContainsKey(each.Address))];
        int[] connected = [.. _table.Connected];
        var hasHostChanged = !own.SequenceEqual(_hostAddresses) || !connected.SequenceEqual(_connected);
        if (hasHostChanged)
        {
            (_hostAddresses, _connected) = (own, connected);
            _hostChanged.SetResult();
            _hostChanged = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        }

        foreach (var watch in _watches)
        {
            if (hasHostChanged || _table.HasAddress(watch.InterfaceIndex, watch.Address) != watch.WasPresent) watch.Changed.TrySetResult();
        }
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
