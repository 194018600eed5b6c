using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;

namespace Membership.Keeper.Addresses;

/// <summary>Tracks the host's network interfaces and addresses through netlink notifications, and adds and removes addresses. One instance is shared by all resources.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The instance and its thread live until the process exits.")]
internal sealed class Cards
{
    private const int Links = 0x1;
    private const int OldAddresses = 0x10;
    private const int NewAddresses = 0x100;
    private const int MessageBytesMax = 1 << 15;
    private const int DiscardPort = 9;
    private const int LookAgainMilliseconds = 100;

    private readonly Lock _gate = new();
    private readonly byte[] _message = new byte[MessageBytesMax];
    private readonly List<Watch> _watches = [];
    private CardTable _table = new();
    private Socket? _news;
    private Netlink? _kernel;

    private sealed record Watch(int Card, IPAddress Address, TaskCompletionSource Lost);

    /// <summary>Returns the network interface with the given name.</summary>
    /// <exception cref="ResourceException">The interface does not exist.</exception>
    public NetworkCard Named(string name) => Look(table => table.Find(name)) ?? throw new ResourceException($"network interface {name} not found");

    /// <summary>Returns the network interface through which this host routes to an address.</summary>
    /// <exception cref="ResourceException">There is no route to the address.</exception>
    public NetworkCard Towards(IPAddress address)
    {
        try
        {
            using var socket = new Socket(address.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(address, DiscardPort);   // Connecting a UDP socket only selects a route. Nothing is sent.
            var own = ((IPEndPoint)socket.LocalEndPoint!).Address;   // Connect has bound the socket.
            if (Owner(own) is { } card) return card;
        }
        catch (SocketException)
        {
            // There is no route. The exception below reports that.
        }

        throw new ResourceException($"this node has no route to {address}; set the interface explicitly");
    }

    /// <summary>Returns the interface on which an address is configured, or null if there is none.</summary>
    public NetworkCard? Owner(IPAddress address) => Look(table => table.Owner(address));

    /// <summary>Returns whether the interface is up and has a carrier (link).</summary>
    public bool HasCarrier(NetworkCard card) => Look(table => table.HasCarrier(card.Index));

    /// <summary>Returns whether the address is configured on the interface.</summary>
    public bool Has(NetworkCard card, IPAddress address) => Look(table => table.Has(card.Index, address));

    /// <summary>Returns whether a MAC address belongs to any interface of this host.</summary>
    public bool IsOwn(ReadOnlyMemory<byte> hardware) => Look(table => table.IsOwn(hardware.Span));

    /// <summary>Returns the prefix length of the interface's subnet that contains the address.</summary>
    /// <exception cref="ResourceException">No subnet of the interface contains the address.</exception>
    public int PrefixLengthOf(NetworkCard card, IPAddress address) =>
        Look(table => table.PrefixLengthOf(card.Index, address)) ?? throw new ResourceException($"{address} is not in any subnet of {card.Name}; add a prefix length, for example {address}/24");

    /// <summary>Adds an address to an interface. Returns 0 or an errno.</summary>
    public int Add(NetworkCard card, IPAddress address, int prefixLength) => Tell(card, address, card.Addition(address, prefixLength));

    /// <summary>Updates an existing address to have the settings that <see cref="Add"/> would give it. Returns 0 or an errno.</summary>
    public int Amend(NetworkCard card, IPAddress address, int prefixLength) => Tell(card, address, card.Amendment(address, prefixLength));

    /// <summary>Removes an address from an interface. Returns 0 or an errno.</summary>
    public int Remove(NetworkCard card, IPAddress address, int prefixLength) => Tell(card.Removal(address, prefixLength));

    /// <summary>Completes when the interface loses the address or its carrier.</summary>
    public Task LostAsync(NetworkCard card, IPAddress address, CancellationToken cancellationToken)
    {
        var watch = new Watch(card.Index, address, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        lock (_gate)
        {
            CatchUp();
            if (IsLost(watch)) return Task.CompletedTask;
            _watches.Add(watch);
        }

        return WaitAsync(watch, cancellationToken);
    }

    private async Task WaitAsync(Watch watch, CancellationToken cancellationToken)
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

    private int Tell(NetworkCard card, IPAddress address, byte[] message)
    {
        if (address.AddressFamily is AddressFamily.InterNetwork && !Promotes(card)) _ = Tell(card.Promotion());   // The result is ignored: if this fails, adding the address fails too.
        return Tell(message);
    }

    private bool IsLost(Watch watch) => !_table.HasCarrier(watch.Card) || !_table.Has(watch.Card, watch.Address);

    private static bool Promotes(NetworkCard card)
    {
        try
        {
            return new[] { card.Name, "all" }.Any(static name => File.ReadAllText($"/proc/sys/net/ipv4/conf/{name}/promote_secondaries").StartsWith('1'));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private int Tell(byte[] message)
    {
        lock (_gate) return (_kernel ??= new Netlink(Netlink.Route)).Exchange(message);
    }

    private T Look<T>(Func<CardTable, T> look)
    {
        lock (_gate)
        {
            CatchUp();
            return look(_table);
        }
    }

    /// <summary>Applies pending netlink notifications. The kernel sends them before it acknowledges a change, so callers always see their own changes.</summary>
    private void CatchUp()
    {
        if (_news is null)
        {
            _news = Netlink.Open(Netlink.Route, Links | OldAddresses | NewAddresses);
            new Thread(Run) { IsBackground = true, Name = "cards" }.Start();
        }

        var isChanged = false;
        while (_news.Poll(0, SelectMode.SelectRead))
        {
            isChanged = true;
            try
            {
                _table.Read(_message.AsMemory(0, _news.Receive(_message)));
            }
            catch (SocketException e) when (e.SocketErrorCode is SocketError.NoBufferSpaceAvailable)
            {
                _table = new CardTable();   // The socket buffer overflowed and notifications were lost. Reload everything.
            }
        }

        if (_table.IsLoaded && !isChanged) return;
        if (!_table.IsLoaded) _table = CardTable.Load(_kernel ??= new Netlink(Netlink.Route));
        foreach (var watch in _watches.Where(IsLost)) watch.Lost.TrySetResult();
    }

    private void Run()
    {
        for (var isLoaded = true; ; isLoaded = TryCatchUp())
        {
            if (isLoaded) _news!.Poll(-1, SelectMode.SelectRead);   // The socket is opened before this thread starts.
            else Thread.Sleep(LookAgainMilliseconds);
        }
    }

    private bool TryCatchUp()
    {
        try
        {
            lock (_gate) CatchUp();
            return true;
        }
        catch (ResourceException)
        {
            return false;   // Queries report the error themselves. Watchers are notified after the next successful reload.
        }
    }
}
