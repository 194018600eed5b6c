using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Membership.Namespaces;

/// <summary>
/// A virtual network with fault injection. Nodes 1 to N each have a network namespace, and each link has a bridge that connects them.
/// </summary>
/// <remarks>Not thread-safe. <see cref="Dispose"/> removes all namespaces and throws if anything is left behind.</remarks>
public sealed class VirtualNetwork : IDisposable
{
    private const string Prefix = "me2e";
    private const int MtuBytes = 1500;
    private const int LinksMax = 8;

    private static readonly TimeSpan KillTimeout = TimeSpan.FromSeconds(5);

    private static int _count;

    private readonly string _tag = $"{Prefix}{Environment.ProcessId}x{Interlocked.Increment(ref _count)}";
    private readonly List<string> _namespaces = [];
    private readonly int _externalHosts;

    /// <summary>Creates the namespaces, bridges and interfaces.</summary>
    /// <param name="nodes">Number of nodes, 1 to 200.</param>
    /// <param name="links">Number of links per node, 1 to 8.</param>
    /// <param name="externalHosts">
    /// Number of extra hosts on the same bridges that are not cluster nodes. They are numbered from <see cref="FirstExternalHost"/>.
    /// </param>
    public VirtualNetwork(int nodes, int links, int externalHosts = 0)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(nodes, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(nodes, FirstExternalHost - 1);
        ArgumentOutOfRangeException.ThrowIfLessThan(links, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(links, LinksMax);
        NodeCount = nodes;
        LinkCount = links;
        _externalHosts = externalHosts;
        RemoveStaleNamespaces();
        try
        {
            Build();
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    /// <summary>The host number of the first host that is not a cluster node.</summary>
    public static int FirstExternalHost => 201;

    /// <summary>Number of nodes.</summary>
    public int NodeCount { get; }

    /// <summary>Number of links per node.</summary>
    public int LinkCount { get; }

    /// <summary>Name of the namespace that holds the bridges (<c>br0</c> for the first link).</summary>
    public string BridgeNamespace => $"{_tag}b";

    /// <summary>Returns the name of a host's network namespace.</summary>
    public string GetNamespaceName(int host) => $"{_tag}n{host}";

    /// <summary>Returns the IP address of a host on a link. Links are numbered from 0.</summary>
    public static IPAddress Address(int host, int link = 0) => new([10, 98, (byte)link, (byte)host]);

    /// <summary>Unplugs or reconnects a host's cables on all links.</summary>
    public void SetAllLinksPlugged(int host, bool plugged)
    {
        for (var link = 0; link < LinkCount; link++) SetLinkPlugged(host, link, plugged);
    }

    /// <summary>Unplugs or reconnects one cable. Unplugging takes down the bridge port, so that the host loses its carrier.</summary>
    public void SetLinkPlugged(int host, int link, bool plugged) =>
        ExternalCommand.Run("ip", "-n", BridgeNamespace, "link", "set", $"v{host}l{link}", plugged ? "up" : "down");

    /// <summary>
    /// Simulates a power loss: unplugs the host's cables, then kills all its processes. In the reverse order, peers would see the
    /// connections close. The namespace survives, so the virtual IPs in the host's IPv4 subnets are removed too.
    /// </summary>
    public void PowerOff(int host)
    {
        SetAllLinksPlugged(host, plugged: false);
        KillAllProcesses(GetNamespaceName(host));
        ExternalCommand.Run("ip", "-n", GetNamespaceName(host), "-4", "address", "flush", "secondary");
    }

    /// <summary>
    /// Creates a one-way partition: on all links, <paramref name="host"/> drops the packets that come from <paramref name="source"/>.
    /// </summary>
    public void DropPacketsFrom(int host, int source)
    {
        for (var link = 0; link < LinkCount; link++) AddInputRule(host, $"ip saddr {Address(source, link)} drop");
    }

    /// <summary>Blocks all traffic between two hosts, in both directions and on all links.</summary>
    public void BlockTraffic(int one, int other)
    {
        DropPacketsFrom(one, other);
        DropPacketsFrom(other, one);
    }

    /// <summary>
    /// Partitions the network on all links, so that nodes receive nothing from other partitions. Installs one filter rule per node, all in
    /// parallel.
    /// </summary>
    public void Partition(params int[][] partitions)
    {
        var cuts = partitions.SelectMany((part, index) =>
            part.Select(host => (Host: host, Others: partitions.Where((_, other) => other != index).SelectMany(other => other).ToArray())));
        Task.WaitAll([.. cuts.Where(cut => cut.Others.Length > 0).Select(cut => Task.Run(() =>
        {
            var sources = Enumerable.Range(0, LinkCount).SelectMany(link => cut.Others.Select(other => Address(other, link)));
            AddInputRule(cut.Host, $"ip saddr {{ {string.Join(", ", sources)} }} drop");
        }))]);
    }

    /// <summary>Randomly drops a percentage of a host's incoming packets on all links.</summary>
    public void AddPacketLoss(int host, int percent) => AddInputRule(host, $"iifname \"l*\" numgen random mod 100 < {percent} drop");

    /// <summary>
    /// Overwrites one payload byte, after the cleartext header, in a percentage of a host's incoming UDP packets. nftables fixes the
    /// checksum.
    /// </summary>
    public void AddCorruption(int host, int percent) =>
        AddRule(
            host, "spoil", "type filter hook prerouting priority -300;",
            $"iifname \"l*\" meta l4proto udp numgen random mod 100 < {percent} @th,320,8 set 0xff");

    /// <summary>Duplicates a percentage of the UDP packets that a host sends on a link.</summary>
    public void AddDuplication(int host, int link, int percent)
    {
        RunNft(
            host,
            $"add table netdev faults; add chain netdev faults out{link} {{ type filter hook egress device \"l{link}\" priority 0; }}; "
                + $"add rule netdev faults out{link} ip protocol udp numgen random mod 100 < {percent} dup to \"l{link}\"");
    }

    /// <summary>
    /// Removes all rules that <see cref="DropPacketsFrom"/>, <see cref="AddPacketLoss"/>, <see cref="AddCorruption"/> and
    /// <see cref="AddDuplication"/> added to a host.
    /// </summary>
    public void RemoveFaultRules(int host)
    {
        foreach (var family in new[] { "inet", "netdev" })
        {
            RunNft(host, $"add table {family} faults; delete table {family} faults");
        }
    }

    /// <summary>Removes the fault rules of all nodes and reconnects all cables.</summary>
    public void Heal()
    {
        for (var host = 1; host <= NodeCount; host++)
        {
            RemoveFaultRules(host);
            SetAllLinksPlugged(host, plugged: true);
        }
    }

    /// <summary>Returns the packet and byte counters of a host's interface on one link.</summary>
    public (long ReceivedPackets, long SentPackets, long ReceivedBytes, long SentBytes) GetTraffic(int host, int link)
    {
        var fields = ExternalCommand.Run("ip", "netns", "exec", GetNamespaceName(host), "cat", "/proc/net/dev").Split('\n')
            .Single(line => line.TrimStart().StartsWith($"l{link}:", StringComparison.Ordinal))
            .Split([' ', ':'], StringSplitOptions.RemoveEmptyEntries)[1..]
            .Select(field => long.Parse(field, CultureInfo.InvariantCulture)).ToArray();
        return (fields[1], fields[9], fields[0], fields[8]);
    }

    /// <summary>Opens a socket in a host's namespace. The socket stays in that namespace, whichever thread uses it.</summary>
    public Socket OpenSocket(int host, SocketType kind, ProtocolType protocol, AddressFamily family = AddressFamily.InterNetwork) =>
        new NetworkNamespace(GetNamespaceName(host)).OpenSocket(kind, protocol, family);

    /// <summary>Runs an action inside a host's network namespace and waits for it to finish.</summary>
    public void RunInNamespace(int host, Action action) => new NetworkNamespace(GetNamespaceName(host)).Run(action);

    /// <summary>Returns true if the IPv4 address is configured on the host.</summary>
    public bool HasAddress(int host, string address) =>
        ExternalCommand.Run("ip", "-n", GetNamespaceName(host), "address").Contains($" {address}/", StringComparison.Ordinal);

    /// <summary>Removes the namespaces.</summary>
    /// <exception cref="InvalidOperationException">A namespace still contains a process or could not be removed.</exception>
    public void Dispose()
    {
        var problems = new List<string>();
        foreach (var name in _namespaces)
        {
            var processes = ListProcesses(name);
            if (processes.Length > 0) problems.Add($"processes {string.Join(' ', processes)} are still in {name}");
            ExternalCommand.Execute("ip", "netns", "delete", name);
        }

        _namespaces.Clear();
        problems.AddRange(
            ListNamespaces()
                .Where(name => name == BridgeNamespace || name.StartsWith($"{_tag}n", StringComparison.Ordinal))
                .Select(name => $"namespace {name} is left behind"));
        if (problems.Count > 0) throw new InvalidOperationException(string.Join("; ", problems));
    }

    private void Build()
    {
        AddNamespace(BridgeNamespace);
        ExternalCommand.Run("ip", "netns", "exec", BridgeNamespace, "sh", "-c",
            "for f in /proc/sys/net/bridge/bridge-nf-call-*; do if [ -e \"$f\" ]; then echo 0 > \"$f\"; fi; done");
        for (var link = 0; link < LinkCount; link++)
        {
            ExternalCommand.Run(
                "ip", "-n", BridgeNamespace, "link", "add", $"br{link}", "type", "bridge", "stp_state", "0", "forward_delay", "0",
                "mcast_snooping", "0");
            ExternalCommand.Run("ip", "-n", BridgeNamespace, "link", "set", $"br{link}", "mtu", $"{MtuBytes}", "up");
        }

        foreach (var host in Enumerable.Range(1, NodeCount).Concat(Enumerable.Range(FirstExternalHost, _externalHosts))) AddHost(host);
    }

    private void AddHost(int host)
    {
        var name = GetNamespaceName(host);
        AddNamespace(name);
        ExternalCommand.Run("ip", "-n", name, "link", "set", "lo", "up");
        for (var link = 0; link < LinkCount; link++)
        {
            ExternalCommand.Run("ip", "link", "add", $"l{link}", "netns", name, "mtu", $"{MtuBytes}", "type", "veth",
                "peer", "name", $"v{host}l{link}", "netns", BridgeNamespace, "mtu", $"{MtuBytes}");
            ExternalCommand.Run("ip", "-n", BridgeNamespace, "link", "set", $"v{host}l{link}", "master", $"br{link}", "up");
            ExternalCommand.Run("ip", "-n", name, "address", "add", $"{Address(host, link)}/24", "broadcast", "+", "dev", $"l{link}");
            ExternalCommand.Run("ip", "-n", name, "link", "set", $"l{link}", "up");
        }
    }

    private void AddNamespace(string name)
    {
        ExternalCommand.Run("ip", "netns", "add", name);
        _namespaces.Add(name);
    }

    private void AddInputRule(int host, string rule) => AddRule(host, "in", "type filter hook input priority -200;", rule);

    private void AddRule(int host, string chain, string hook, string rule) =>
        RunNft(host, $"add table inet faults; add chain inet faults {chain} {{ {hook} }}; add rule inet faults {chain} {rule}");

    private void RunNft(int host, string commands) => ExternalCommand.Run("ip", "netns", "exec", GetNamespaceName(host), "nft", commands);

    private static string[] ListProcesses(string name) =>
        ExternalCommand.Execute("ip", "netns", "pids", name).Output.Split('\n', StringSplitOptions.RemoveEmptyEntries);

    // Repeats until the namespace is empty, because a process may fork just before it is killed.
    private static void KillAllProcesses(string name)
    {
        var began = Stopwatch.GetTimestamp();
        while (ListProcesses(name) is { Length: > 0 } processes && Stopwatch.GetElapsedTime(began) < KillTimeout)
            foreach (var process in processes)
                LinuxSystemCalls.Signal(int.Parse(process, CultureInfo.InvariantCulture), LinuxSystemCalls.SignalKill);
    }

    private static IEnumerable<string> ListNamespaces() => Directory.Exists(NetworkNamespace.Folder)
        ? Directory.EnumerateFiles(NetworkNamespace.Folder).Select(path => Path.GetFileName(path))
        : [];

    /// <summary>
    /// Removes the namespaces that a killed test run left behind. They are recognized by a process id that no longer exists.
    /// </summary>
    private static void RemoveStaleNamespaces()
    {
        foreach (var name in ListNamespaces().Where(name => name.StartsWith(Prefix, StringComparison.Ordinal)))
        {
            var digits = name[Prefix.Length..].TakeWhile(char.IsAsciiDigit).ToArray();
            if (!int.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var pid) || Directory.Exists($"/proc/{pid}"))
                continue;
            KillAllProcesses(name);
            ExternalCommand.Execute("ip", "netns", "delete", name);
        }
    }
}
