using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Membership.Keeper.Addresses;
using Membership.Keeper.Fencing;
using Membership.KeeperContract;

namespace Membership.Keeper.Routers;

/// <summary>Connects one router's election to its socket, its timer and the addresses that this node serves.</summary>
/// <remarks>Callers must hold <see cref="VirtualRouters.Gate"/>.</remarks>
internal sealed class RouterInstance : IDisposable
{
    /// <summary>After this many packets the router pauses, so a flood costs bounded processor time. The kernel drops the rest.</summary>
    private const int PacketsPerBatch = 128;

    private static readonly TimeSpan BatchPause = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(1);

    private readonly VirtualRouters _owner;
    private readonly InterfaceMonitor _interfaces;
    private readonly ITimer _timer;
    private RouterIdentity _identity;
    private AdvertisementSocket? _socket;
    private string? _password;
    private byte[]? _source;   // The address from which the last advertisement was sent.
    private bool _heardPseudoHeader = true;
    private bool _isDisposed;

    public RouterInstance(VirtualRouterSpec spec, VirtualRouters owner, InterfaceMonitor interfaces)
    {
        (Election, _identity, _owner, _interfaces) = (new RouterElection(spec), new RouterIdentity(spec, null), owner, interfaces);
        _timer = _owner.Time.CreateTimer(_ => OnTimer(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        Task.Run(RefreshAsync).StopProcessOnFailure($"the router of {spec.Name}");
    }

    public RouterElection Election { get; }

    public RouterFindings Findings { get; } = new();

    public VirtualRouterSpec Spec => Election.Spec;

    public bool IsListening => _socket is not null;

    private TimeSpan Now => _owner.Now;

    /// <summary>Applies changed settings. Returns false if they need another socket or password, and so a new router.</summary>
    public bool TryUpdate(VirtualRouterSpec next)
    {
        if ((next.Addresses[0], next.Id, next.Interface, next.SecretFile) != (Spec.Addresses[0], Spec.Id, Spec.Interface, Spec.SecretFile))
            return false;
        (Election.Spec, _identity) = (next, new RouterIdentity(next, _password));
        return true;
    }

    /// <summary>A node that hears a master outside the cluster knows enough: it would become the backup at once.</summary>
    public bool MustListen(HostInterface nic) => _socket?.Interface.Index == nic.Index
        ? Now < Election.BlockedUntil && Election.FindMaster(Now) is null
        : Findings.ListenError is null;

    /// <summary>Handles queued packets, changed addresses and due deadlines.</summary>
    public void Poll()
    {
        if (_socket is not { } socket) return;
        var (now, before) = (Now, Election.Phase);
        var served = _owner.ListServed(Spec);
        var first = served.Find(seat => seat.Name == Spec.Name);
        Election.OnAddressesChanged(now, hasFirst: first is not null, hasAll: served.Count == Spec.Addresses.Count);
        for (var count = 0; count < PacketsPerBatch && socket.Receive() is { IsEmpty: false } packet; count++) OnPacket(now, packet);
        switch (Election.OnTick(now))
        {
            case RouterAction.Advertise when first is { HasLease: true }:
                Advertise(socket, Spec.Priority);
                if (Election.IsDisplacing(now) && before == RouterPhase.Master) served.ForEach(static seat => seat.Announce());
                break;
            case RouterAction.Release: served.ForEach(static seat => seat.Yield()); break;
        }

        if (Election.Deadline is { } deadline) _timer.Change(deadline - now + TimeSpan.FromMilliseconds(1), Timeout.InfiniteTimeSpan);
        _owner.OnRouterChanged();
    }

    public void Resign()
    {
        if (_socket is { } socket && Election.TryResign(Now)) Advertise(socket, priority: 0);
        Poll();
    }

    public void Dispose()
    {
        _isDisposed = true;
        _timer.Dispose();
        CloseSocket();
    }

    private void OnPacket(TimeSpan now, ReadOnlySpan<byte> packet)
    {
        if (Advertisement.TryParse(packet, out var error, _identity.Peers) is not { } heard) Findings.OnMalformed(now, error);
        else if (_interfaces.FindInterfaceWithAddress(heard.Source)?.Index == _socket?.Interface.Index) return;   // an echo
        else if (_identity.FindMismatch(heard) is { } mismatch) Findings.OnMismatch(now, heard, mismatch);
        else
        {
            _heardPseudoHeader = heard.HasPseudoHeader;
            var winsTie = _source is not null && heard.Source.GetAddressBytes().AsSpan().SequenceCompareTo(_source) > 0;
            Election.OnAdvertisement(now, heard, winsTie);
            if (_identity.FindToleratedMismatch(heard) is { } tolerated) Findings.OnMismatch(now, heard, tolerated);
            else if (Election.Phase == RouterPhase.Master && heard.Priority > 0) Findings.OnRival(now, heard, Spec);
        }
    }

    private void Advertise(AdvertisementSocket socket, int priority)
    {
        Findings.SendError = null;
        var mac = Spec.Mac is { } virtualMac ? PhysicalAddress.Parse(virtualMac).GetAddressBytes() : socket.Interface.Mac;
        foreach (var peer in Spec.Peers.Select(IPAddress.Parse).DefaultIfEmpty())
        {
            try
            {
                if (peer is null) socket.SendMulticast(mac, Build);
                else if (_interfaces.FindInterfaceWithAddress(peer) is null) socket.SendUnicast(peer, Build);
            }
            catch (SocketException e)
            {
                Findings.SendError = $"cannot advertise on {socket.Interface.Name}: {e.Message}";
            }
        }

        byte[] Build(IPAddress from, IPAddress to)
        {
            _source = from.GetAddressBytes();
            return _identity.BuildPacket(priority, from, to, Spec.PseudoHeader ?? _heardPseudoHeader);
        }
    }

    private void OnTimer()
    {
        lock (_owner.Gate) Poll();
    }

    /// <summary>Follows changes of the interface and the password file. The file is read without the lock, as its disk may hang.</summary>
    private async Task RefreshAsync()
    {
        while (!Volatile.Read(ref _isDisposed))
        {
            string? error = null;
            try
            {
                var address = IPAddress.Parse(Spec.Addresses[0].Address);
                var password = Spec.SecretFile is { } file ? SecretFile.Read(file) : null;
                var nic = _interfaces.GetServingInterface(Spec.Interface, address);
                lock (_owner.Gate) Refresh(nic, address.AddressFamily, password);
            }
            catch (Exception e) when (e is ResourceException or SocketException)
            {
                error = $"cannot listen for other routers: {e.Message}";
            }

            lock (_owner.Gate)
            {
                Findings.ListenError = error;
                if (Election.Phase != RouterPhase.Master) Findings.SendError = null;
                _owner.OnRouterChanged();
            }

            await Task.Delay(RefreshInterval, _owner.Time);
        }
    }

    private void Refresh(HostInterface nic, AddressFamily family, string? password)
    {
        if (_isDisposed) return;
        if (nic.Mac.Length == 0) throw new ResourceException($"{nic.Name} is not an Ethernet interface");
        if (password != _password) (_password, _identity) = (password, new RouterIdentity(Spec, password));
        if (_socket is null || _socket.Interface.Index != nic.Index || !_socket.Interface.Mac.AsSpan().SequenceEqual(nic.Mac))
        {
            CloseSocket();
            _socket = new AdvertisementSocket(nic, family, Spec.Id);
            Election.OnListening(Now);
            ListenAsync(_socket).StopProcessOnFailure($"receiving the advertisements of {Spec.Name}");
        }
        else if (!_interfaces.HasCarrier(nic)) Election.OnListening(Now);

        Findings.OnOverflow(Now, _socket.TakeOverflowCount());
        Poll();
    }

    private async Task ListenAsync(AdvertisementSocket socket)
    {
        try
        {
            while (true)
            {
                await Task.Delay(BatchPause, _owner.Time);
                await socket.WaitForPacketAsync();
                lock (_owner.Gate) Poll();
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException && socket != Volatile.Read(ref _socket))
        {
            // The socket was closed on purpose.
        }
    }

    private void CloseSocket() => Interlocked.Exchange(ref _socket, null)?.Dispose();
}
