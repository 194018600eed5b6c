using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using Membership.Keeper.Addresses;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Two network namespaces on one link, with IPv4 and IPv6. Host 1 runs the keeper, and host 2 is its neighbour.</summary>
internal sealed partial class TwoHostNetwork : IDisposable
{
    /// <summary>An address that neither host has, for use as a virtual IP.</summary>
    public const string VirtualIPv4 = "10.98.0.100/24";

    /// <inheritdoc cref="VirtualIPv4"/>
    public const string VirtualIPv6 = "fd98::100/64";

    private const int DiscardPort = 9;

    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromMilliseconds(500);

    private readonly VirtualNetwork _network = new(nodes: 2, links: 1);
    private readonly HostInterface _neighbour;

    public TwoHostNetwork()
    {
        foreach (var host in new[] { 1, 2 }) RunIpCommand(host, "address", "add", $"fd98::{host}/64", "dev", "l0", "nodad");
        _neighbour = GetInterface(2);
    }

    /// <summary>The network namespace of the keeper's host.</summary>
    public string KeeperNamespace => _network.GetNamespaceName(1);

    /// <summary>Runs <c>ip</c> in a host's network namespace and returns its output.</summary>
    public string RunIpCommand(int host, params string[] arguments) =>
        ExternalCommand.Run("ip", ["-n", _network.GetNamespaceName(host), .. arguments]);

    /// <summary>Runs a program on the keeper's host.</summary>
    public string RunProgramOnKeeperHost(params string[] command) =>
        ExternalCommand.Run("ip", ["netns", "exec", KeeperNamespace, .. command]);

    /// <summary>Runs code in the network namespace of the keeper's host.</summary>
    public void RunOnKeeperHost(Action action) => _network.RunInNamespace(1, action);

    public Socket ConnectFromNeighbour(IPAddress address, int port)
    {
        var socket =
            new NetworkNamespace(_network.GetNamespaceName(2)).OpenSocket(SocketType.Stream, ProtocolType.Tcp, address.AddressFamily);
        socket.Connect(address, port);
        return socket;
    }

    /// <summary>Creates an object on the keeper's host. The sockets that it opens there stay in that network namespace.</summary>
    public T CreateOnKeeperHost<T>(Func<T> create)
        where T : class
    {
        T? created = null;
        RunOnKeeperHost(() => created = create());
        return created!;   // assigned in the callback above
    }

    /// <summary>Returns a host's MAC address.</summary>
    public string GetMacAddress(int host) =>
        ExternalCommand.Run("ip", "netns", "exec", _network.GetNamespaceName(host), "cat", "/sys/class/net/l0/address").Trim();

    public void UnplugKeeperHost() => _network.SetAllLinksPlugged(1, plugged: false);

    public void PlugKeeperHost() => _network.SetAllLinksPlugged(1, plugged: true);

    /// <summary>Adds another interface on the same network to the keeper's host.</summary>
    public void AddInterface(string name)
    {
        ExternalCommand.Run(
            "ip", "link", "add", name, "netns", KeeperNamespace, "type", "veth", "peer", "name", $"v1{name}", "netns",
            _network.BridgeNamespace);
        ExternalCommand.Run("ip", "-n", _network.BridgeNamespace, "link", "set", $"v1{name}", "master", "br0", "up");
        RunIpCommand(1, "link", "set", name, "up");
    }

    /// <summary>
    /// Gives the neighbour a permanent cache entry that maps the address to an interface of the keeper's host, so it sends no ARP request.
    /// </summary>
    public void AddPermanentNeighbourEntry(string address, string nic) =>
        RunIpCommand(
            2, "neighbour", "replace", address.Split('/')[0], "lladdr",
            RunProgramOnKeeperHost("cat", $"/sys/class/net/{nic}/address").Trim(), "dev", "l0", "nud", "permanent");

    /// <summary>
    /// Flushes the neighbour cache of the keeper's host. Returns a function that counts the host's later ARP requests from this address.
    /// </summary>
    public Func<int> StartCountingArpRequests(string address)
    {
        var bareAddress = address.Split('/')[0];
        RunNftOnNeighbour(
            $"add table arp test; add chain arp test in {{ type filter hook input priority 0; }}; "
            + $"add rule arp test in arp saddr ip {bareAddress} arp daddr ip != {bareAddress} counter");
        RunIpCommand(1, "neighbour", "flush", "all");
        return GetAnnouncementCount;
    }

    /// <summary>Adds the address to the neighbour, or removes it again.</summary>
    public void AddAddressToNeighbour(string address) =>
        RunIpCommand(2, ["address", "add", address, "dev", "l0", .. address.Contains(':') ? new[] { "nodad" } : []]);

    /// <inheritdoc cref="AddAddressToNeighbour"/>
    public void RemoveAddressFromNeighbour(string address) => RunIpCommand(2, "address", "delete", address, "dev", "l0");

    /// <summary>Makes the neighbour announce that it owns the address.</summary>
    public void AnnounceFromNeighbour(string address) => _network.RunInNamespace(2, () =>
    {
        using var neighbours =
            new NeighbourChannel(new NeighbourListenerPool(static _ => true), _neighbour, IPAddress.Parse(address.Split('/')[0]));
        neighbours.AnnounceAddress();
    });

    /// <summary>Makes the neighbour drop ARP requests and neighbour solicitations, after they have been counted.</summary>
    public void IgnoreProbesOnNeighbour() => RunNftOnNeighbour(
        "add table arp deaf; add chain arp deaf in { type filter hook input priority 10; policy drop; }; "
        + "add table ip6 deaf; add chain ip6 deaf in { type filter hook input priority 10; }; "
        + "add rule ip6 deaf in icmpv6 type nd-neighbor-solicit drop");

    /// <summary>Makes the neighbour reply late to probes for an IPv4 address, until the result is disposed.</summary>
    public SlowArpHost StartSlowNeighbour(string address, TimeSpan delay)
    {
        SlowArpHost? host = null;
        _network.RunInNamespace(2, () => host = new SlowArpHost(_neighbour, IPAddress.Parse(address.Split('/')[0]), delay));
        return host!;   // assigned in the callback above
    }

    /// <summary>Makes the neighbour answer broadcast probes for an IPv4 address with a cached MAC address.</summary>
    public ArpCache StartArpCache(string address, string cachedMac)
    {
        ArpCache? cache = null;
        var mac = Convert.FromHexString(cachedMac.Replace(":", "", StringComparison.Ordinal));
        _network.RunInNamespace(2, () => cache = ArpCache.Start(_neighbour, IPAddress.Parse(address.Split('/')[0]), mac));
        return cache!;   // assigned in the callback above
    }

    /// <summary>Creates listeners on the keeper's host that detect claims on these addresses.</summary>
    public IReadOnlyList<NeighbourChannel> ListenForAddressClaims(IEnumerable<string> addresses)
    {
        List<NeighbourChannel> listeners = [];
        var nic = GetInterface(1);
        _network.RunInNamespace(1, () =>
        {
            var segments = new NeighbourListenerPool(static _ => false);
            listeners.AddRange(addresses.Select(address => new NeighbourChannel(segments, nic, IPAddress.Parse(address))));
        });
        return listeners;
    }

    /// <summary>Starts counting the announcements of the address. <see cref="GetAnnouncementCount"/> returns the count.</summary>
    public void StartCountingAnnouncements(string address)
    {
        var bareAddress = address.Split('/')[0];
        RunNftOnNeighbour(address.Contains(':')
            // Filters by MAC address, because a sender also receives its own advertisements.
            ? $"add table ip6 test; add chain ip6 test in {{ type filter hook prerouting priority -300; }}; "
              + $"add rule ip6 test in ip6 saddr {bareAddress} icmpv6 type nd-neighbor-advert @th,208,48 "
              + $"0x{GetMacAddress(1).Replace(":", "", StringComparison.Ordinal)} counter"
            : $"add table arp test; add chain arp test in {{ type filter hook input priority 0; }}; "
              + $"add rule arp test in arp saddr ip {bareAddress} counter");
    }

    /// <summary>Returns how many announcements of the address the neighbour has received from the keeper's host.</summary>
    public int GetAnnouncementCount()
    {
        var rules = RunNftOnNeighbour("list", "ruleset");
        return int.Parse(PacketCounterRegex().Match(rules).Groups[1].Value, CultureInfo.InvariantCulture);
    }

    /// <summary>Creates an nftables table on the keeper's host that no other process can modify until the result is disposed.</summary>
    public IDisposable CreateOwnedNftablesTable(string name)
    {
        Netlink? owner = null;
        _network.RunInNamespace(1, () =>
        {
            owner = new Netlink(Netlink.NetfilterProtocol);
            byte[] owned = [0, 0, 0, 2];
            Assert.Equal(
                0,
                owner.SendAndReceive(
                    GuardTable.BuildTransaction(
                        [Netlink.BuildMessage(10 << 8, Netlink.RequestFlag | Netlink.AcknowledgeFlag | Netlink.CreateFlag, [2, 0, 0, 0],
                            Netlink.BuildAttribute(1, System.Text.Encoding.ASCII.GetBytes(name + '\0')),
                            Netlink.BuildAttribute(2, owned))])));
        });
        return owner!;   // assigned in the callback above
    }

    /// <summary>
    /// Waits for the first five announcements after a start, which take two seconds. The sixth follows on its own six seconds later.
    /// </summary>
    public Task WaitForInitialAnnouncementsAsync() =>
        Eventually.HoldsAsync("five announcements", TimeSpan.FromSeconds(20), () => GetAnnouncementCount() >= 5);

    /// <summary>Returns whether the address is configured on the keeper's host.</summary>
    public bool HasAddress(string address) => RunIpCommand(1, "address").Contains($" {address} ", StringComparison.Ordinal);

    /// <summary>
    /// Returns whether the address responds to a TCP connection attempt from the neighbour. "Connection refused" is the expected response.
    /// </summary>
    /// <remarks>The kernel alone answers, so a busy processor does not use up the timeout.</remarks>
    public bool IsReachable(string address)
    {
        var target = new IPEndPoint(IPAddress.Parse(address.Split('/')[0]), DiscardPort);
        using var socket = _network.OpenSocket(2, SocketType.Stream, ProtocolType.Tcp, target.AddressFamily);
        socket.Blocking = false;
        try
        {
            socket.Connect(target);
            return true;
        }
        catch (SocketException e) when (e.SocketErrorCode is SocketError.WouldBlock)
        {
            return socket.Poll(ResponseTimeout, SelectMode.SelectError)
                && socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.Error) is (int)SocketError.ConnectionRefused;
        }
        catch (SocketException e)
        {
            return e.SocketErrorCode is SocketError.ConnectionRefused;
        }
    }

    public void Dispose() => _network.Dispose();

    private HostInterface GetInterface(int host) =>
        new("l0", int.Parse(RunIpCommand(host, "-o", "link", "show", "l0").Split(':')[0], CultureInfo.InvariantCulture),
            [
                .. GetMacAddress(host)
                    .Split(':')
                    .Select(static part => byte.Parse(part, NumberStyles.HexNumber, CultureInfo.InvariantCulture)),
            ]);

    [GeneratedRegex(@"counter packets (\d+)")]
    private static partial Regex PacketCounterRegex();

    private string RunNftOnNeighbour(params string[] arguments) =>
        ExternalCommand.Run("ip", ["netns", "exec", _network.GetNamespaceName(2), "nft", .. arguments]);
}
