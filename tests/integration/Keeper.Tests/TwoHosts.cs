using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;
using Membership.Keeper.Addresses;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Two hosts on one link, with addresses of both kinds: host 1 has the keeper, host 2 is its neighbour.</summary>
internal sealed partial class TwoHosts : IDisposable
{
    /// <summary>An address that neither has, for the keeper.</summary>
    public const string Old = "10.98.0.100/24";

    /// <inheritdoc cref="Old"/>
    public const string New = "fd98::100/64";

    private readonly VirtualNetwork _network = new(nodes: 2, links: 1);
    private readonly HostInterface _neighbour;

    public TwoHosts()
    {
        foreach (var host in new[] { 1, 2 }) Ip(host, "address", "add", $"fd98::{host}/64", "dev", "l0", "nodad");
        _neighbour = CardOf(2);
    }

    /// <summary>Namespace of the keeper.</summary>
    public string Keeper => _network.Namespace(1);

    /// <summary>What ip prints about the network of a host.</summary>
    public string Ip(int host, params string[] arguments) => Command.Run("ip", ["-n", _network.Namespace(host), .. arguments]);

    /// <summary>Runs a program on the keeper's host.</summary>
    public string Run(params string[] command) => Command.Run("ip", ["netns", "exec", Keeper, .. command]);

    /// <summary>Runs code in the network namespace of the keeper's host.</summary>
    public void OnKeeper(Action action) => _network.Within(1, action);

    /// <summary>Hardware address of a host.</summary>
    public string Hardware(int host) => Command.Run("ip", "netns", "exec", _network.Namespace(host), "cat", "/sys/class/net/l0/address").Trim();

    public void PullCable() => _network.SetCables(1, plugged: false);

    /// <summary>The keeper's host has one more interface in the same network.</summary>
    public void AddCard(string name)
    {
        Command.Run("ip", "link", "add", name, "netns", Keeper, "type", "veth", "peer", "name", $"v1{name}", "netns", _network.BridgeNamespace);
        Command.Run("ip", "-n", _network.BridgeNamespace, "link", "set", $"v1{name}", "master", "br0", "up");
        Ip(1, "link", "set", name, "up");
    }

    /// <summary>The neighbour sends what is for the address to an interface of the keeper's host, and need not ask.</summary>
    public void Know(string address, string card) =>
        Ip(2, "neighbour", "replace", address.Split('/')[0], "lladdr", Run("cat", $"/sys/class/net/{card}/address").Trim(), "dev", "l0", "nud", "permanent");

    /// <summary>The keeper's host forgets its neighbours, so that it has to ask for them. The result says how often it has asked as this address since.</summary>
    public Func<int> CountOwnQuestions(string address)
    {
        var plain = address.Split('/')[0];
        Command.Run("ip", "netns", "exec", _network.Namespace(2), "nft",
            $"add table arp test; add chain arp test in {{ type filter hook input priority 0; }}; add rule arp test in arp saddr ip {plain} arp daddr ip != {plain} counter");
        Ip(1, "neighbour", "flush", "all");
        return Announcements;
    }

    /// <summary>The neighbour has the address too, or no longer.</summary>
    public void GiveToNeighbour(string address) => Ip(2, ["address", "add", address, "dev", "l0", .. address.Contains(':') ? new[] { "nodad" } : []]);

    /// <inheritdoc cref="GiveToNeighbour"/>
    public void TakeFromNeighbour(string address) => Ip(2, "address", "delete", address, "dev", "l0");

    /// <summary>The neighbour tells all that the address is with it.</summary>
    public void Claim(string address) => _network.Within(2, () =>
    {
        using var neighbours = new NeighbourChannel(new SegmentListenerPool(static _ => true), _neighbour, IPAddress.Parse(address.Split('/')[0]));
        neighbours.Announce();
    });

    /// <summary>Listens on the keeper's host who claims these addresses.</summary>
    public IReadOnlyList<NeighbourChannel> Listen(IEnumerable<string> addresses)
    {
        List<NeighbourChannel> listeners = [];
        var card = CardOf(1);
        _network.Within(1, () =>
        {
            var segments = new SegmentListenerPool(static _ => false);
            listeners.AddRange(addresses.Select(address => new NeighbourChannel(segments, card, IPAddress.Parse(address))));
        });
        return listeners;
    }

    /// <summary>From now on <see cref="Announcements"/> counts.</summary>
    public void CountAnnouncements(string address)
    {
        var plain = address.Split('/')[0];
        Command.Run("ip", "netns", "exec", _network.Namespace(2), "nft", address.Contains(':')
            ? $"add table ip6 test; add chain ip6 test in {{ type filter hook prerouting priority -300; }}; add rule ip6 test in ip6 saddr {plain} icmpv6 type nd-neighbor-advert @th,208,48 0x{Hardware(1).Replace(":", "", StringComparison.Ordinal)} counter"   // its own come back to a sender
            : $"add table arp test; add chain arp test in {{ type filter hook input priority 0; }}; add rule arp test in arp saddr ip {plain} counter");
    }

    /// <summary>How often the neighbour was told that the address is with the keeper's host.</summary>
    public int Announcements()
    {
        var rules = Command.Run("ip", "netns", "exec", _network.Namespace(2), "nft", "list", "ruleset");
        return int.Parse(CountedPackets().Match(rules).Groups[1].Value, CultureInfo.InvariantCulture);
    }

    /// <summary>A table of the packet filter that nobody else may change on the keeper's host, until the result is disposed of.</summary>
    public IDisposable OwnTable(string name)
    {
        Netlink? owner = null;
        _network.Within(1, () =>
        {
            owner = new Netlink(Netlink.Netfilter);
            byte[] owned = [0, 0, 0, 2];
            Assert.Equal(0, owner.Exchange(GuardTable.Transaction([Netlink.Message(10 << 8, Netlink.Request | Netlink.Acknowledge | Netlink.Create, [2, 0, 0, 0],
                Netlink.Attribute(1, System.Text.Encoding.ASCII.GetBytes(name + '\0')), Netlink.Attribute(2, owned))])));
        });
        return owner!;   // made above
    }

    /// <summary>Returns when a start has been announced five times, which takes two seconds; the sixth comes by itself six seconds later.</summary>
    public Task HasAnnouncedAsync() => Eventually.HoldsAsync("five announcements", TimeSpan.FromSeconds(20), () => Announcements() >= 5);

    /// <summary>The keeper's host has the address.</summary>
    public bool Has(string address) => Ip(1, "address").Contains($" {address} ", StringComparison.Ordinal);

    /// <summary>Does the neighbour get an answer? One that nothing listens there is one.</summary>
    public bool Answers(string address) =>
        Command.Execute("ip", "netns", "exec", _network.Namespace(2), "timeout", "0.5", "bash", "-c", $"exec 3<>/dev/tcp/{address.Split('/')[0]}/9").Error.Contains("refused", StringComparison.Ordinal);

    public void Dispose() => _network.Dispose();

    private HostInterface CardOf(int host) => new("l0", int.Parse(Ip(host, "-o", "link", "show", "l0").Split(':')[0], CultureInfo.InvariantCulture),
        [.. Hardware(host).Split(':').Select(static part => byte.Parse(part, NumberStyles.HexNumber, CultureInfo.InvariantCulture))]);

    [GeneratedRegex(@"counter packets (\d+)")]
    private static partial Regex CountedPackets();
}
