using System.Net;

namespace Membership.Keeper.Balancing;

/// <summary>The content of a balancer's nftables table, in the language of <c>nft</c>. The README explains the chains.</summary>
internal sealed class BalancerRules
{
    /// <summary>The most entries in one set. What does not fit is forwarded by the hash, which needs no entry.</summary>
    public const int SetSize = 262_144;

    /// <summary>After the lease guard of the address (-300), and before connection tracking (-200).</summary>
    private const string Entry = "type filter hook prerouting priority -250";
    private const string IsSyn = "tcp flags & (syn | ack) == syn";
    private const string ShortTimeout = "timeout 60s";

    private readonly BalancerSettings _settings;
    private readonly IReadOnlyList<PlannedServer> _servers;
    private readonly List<string> _lines = [];
    private readonly List<string> _sets = [];

    /// <param name="plan">The servers, or null to reserve the ports: their packets are dropped, so no client gets a reset.</param>
    public BalancerRules(BalancerSettings settings, IReadOnlyList<PlannedServer>? plan)
    {
        (_settings, _servers, IsReservation) = (settings, plan ?? [], plan is null);
        if (settings.IsNat) AddNatProtection();
        if (IsReservation) AddChain("entry", Entry, $"{Service} drop");
        else
        {
            foreach (var server in _servers.Where(static each => each.KeepsClients)) AddSet($"clients_{server.Id}", AddressType);
            if (settings.IsNat) AddNat();
            else AddDirectRouting();
            AddScheduler();
        }

        Text = string.Join('\n', _lines);
    }

    public string Text { get; }

    public bool IsReservation { get; }

    /// <summary>The family of the table, which is also the name of its network header.</summary>
    public string Family => _settings.IsIpv6 ? "ip6" : "ip";

    public IReadOnlyList<string> Sets => _sets;

    private string AddressType => _settings.IsIpv6 ? "ipv6_addr" : "ipv4_addr";

    private string Protocol => _settings.Protocol;

    private string Ports => $"{{ {string.Join(", ", _settings.Ports)} }}";

    private string Service => $"{Family} daddr {_settings.Address} {Protocol} dport {Ports}";

    /// <summary>The guard is removed together with the address, which can happen before these rules are.</summary>
    private string DropWithoutAddress => $"{Service} fib daddr type != local drop";

    private string Client => $"{Family} saddr";

    private string Flow => $"{Client} . {Protocol} sport . {Protocol} dport";

    /// <summary>Returns the name of the set that has a server's open connections under direct routing.</summary>
    public static string GetOpenSet(PlannedServer server) => $"open_{server.Id}";

    private void AddNatProtection()
    {
        // The chain also exists in a reservation, because the kernel translates known connections only while there is one.
        AddChain("translate", "type nat hook prerouting priority -110", IsReservation ? null : $"{Service} goto schedule");
        AddChain(
            "replies", "type filter hook postrouting priority 110",
            $"{Family} saddr {_settings.Address} {Protocol} sport {Ports} {(IsReservation ? "" : "fib saddr type != local ")}drop");

        // After a failover a server may send first. Its packet must neither leave untranslated nor create a conntrack entry.
        // Requests that a server sends from and to its own port, as NTP does, are no replies.
        AddChain("strays",
        [
            "type filter hook forward priority -10", "ct state established,related accept",
            .. from server in _settings.ListServersAndFallback()
               where !IPAddress.IsLoopback(IPAddress.Parse(server.Address))
               let ports = server.Port is { } port ? $"{port}" : Ports
               select $"{Family} saddr {server.Address} {Protocol} sport {ports} {Protocol} dport != {ports} drop",
        ]);
    }

    private void AddNat()
    {
        AddChain("entry", Entry, DropWithoutAddress);

        // A packet outside the TCP window is not translated, and the director would answer it with a reset.
        AddChain("untranslated", "type filter hook input priority -10", $"{Service} ct state invalid drop");
        foreach (var server in _servers)
        {
            var target = server.IsDirector ? server.Settings with { Address = _settings.Address } : server.Settings;
            AddChain($"to_{server.Id}", RememberClient(server), $"meta l4proto {Protocol} dnat to {target.Name}");
        }
    }

    private void AddDirectRouting()
    {
        foreach (var server in _servers) AddDirectServer(server);
        var tooBig = _settings.IsIpv6 ? "icmpv6 type packet-too-big" : "icmp type destination-unreachable icmp code frag-needed";
        AddChain(
            "entry", Entry, DropWithoutAddress, $"{Service} goto service",
            $"{Family} daddr {_settings.Address} {tooBig} fib daddr type local limit rate 1000/second burst 1000 packets goto too_big");

        // Path MTU discovery: each server gets a copy, and ignores it unless the connection is its own.
        AddChain("too_big", _servers.Where(static each => !each.IsDirector).Select(static each => $"dup to {each.Settings.Address}"));
        var known = _servers.Select(server => $"{Flow} @{GetOpenSet(server)} goto to_{server.Id}");
        if (!_settings.IsTcp)
        {
            AddChain("service", [.. known, "goto schedule"]);

            // Only the first fragment has ports. Any ct expression, even an unreachable one, makes the kernel reassemble datagrams.
            AddChain("reassemble", "ct state new accept");
            return;
        }

        AddChain("opening", [.. _servers.Select(server => $"delete @closing_{server.Id} {{ {Flow} }}"), "goto schedule"]);
        AddChain("service",
        [
            .. known, $"{IsSyn} goto opening",
            .. _servers.Select(server => $"{Flow} @closing_{server.Id} {RememberClosing(server)} {Send(server)}"),
            .. FindClient(), "goto by_hash",
        ]);
    }

    /// <summary>An update of a full set ends its rule, so the packet is sent by a rule of its own.</summary>
    private void AddDirectServer(PlannedServer server)
    {
        var (open, type) = (GetOpenSet(server), $"{AddressType} . inet_service . inet_service");
        List<string?> rules = [RememberClient(server), RememberFlow(server)];
        AddSet(open, type);
        if (_settings.IsTcp)
        {
            AddSet($"closing_{server.Id}", type);
            rules.Add($"{IsSyn} update @{open} {{ {Flow} {ShortTimeout} }}");
            rules.Add($"tcp flags & (fin | rst) != 0 {RememberClosing(server)} delete @{open} {{ {Flow} }}");
        }

        AddChain($"to_{server.Id}", [.. rules, Send(server)]);
    }

    private void AddScheduler()
    {
        var serving = _servers.Where(static server => server.Weight > 0).ToList();
        string? roundRobin = null;
        if (_settings.Scheduler == "round-robin" && serving.Count > 1)
        {
            // A turn is taken only if it can be remembered. Otherwise the chain returns, and the hash decides.
            foreach (var server in serving)
                AddChain(
                    $"try_{server.Id}", $"{RememberClient(server) ?? (_settings.IsNat ? "" : RememberFlow(server))} goto to_{server.Id}");
            var turns = SlotTable.FillInTurns(serving);
            roundRobin = $"numgen inc mod {turns.Length} {FormatMap(turns, "jump try")}";
        }

        // Persistence hashes only the client's address, so that the next director chooses the same server.
        var key = _settings.Scheduler == "source" || _settings.PersistenceMs is not null ? Client : $"{Client} . {Protocol} sport";
        AddChain("schedule", [.. FindClient(), roundRobin, "goto by_hash"]);
        AddChain("by_hash", serving switch
        {
            [] => _settings.IsTcp ? "meta l4proto tcp reject with tcp reset" : "reject",
            [var only] => $"goto to_{only.Id}",
            _ => $"jhash {key} mod {SlotTable.SlotCount} seed 0x5eed {FormatMap(SlotTable.FillByHash(serving), "goto to")}",
        });
    }

    private static string FormatMap(PlannedServer[] slots, string verdict) =>
        $"vmap {{ {string.Join(", ", slots.Select((server, slot) => $"{slot}: {verdict}_{server.Id}"))} }}";

    private static string Send(PlannedServer server) => server.IsDirector ? "accept" : $"dup to {server.Settings.Address} drop";

    private IEnumerable<string> FindClient() =>
        _servers.Where(static server => server.KeepsClients).Select(server => $"{Client} @clients_{server.Id} goto to_{server.Id}");

    private string? RememberClient(PlannedServer server) =>
        server.KeepsClients ? $"update @clients_{server.Id} {{ {Client} timeout {_settings.PersistenceMs}ms }}" : null;

    private string RememberFlow(PlannedServer server) => $"update @{GetOpenSet(server)} {{ {Flow} timeout {_settings.IdleTimeoutMs}ms }}";

    private string RememberClosing(PlannedServer server) => $"update @closing_{server.Id} {{ {Flow} {ShortTimeout} }}";

    private void AddSet(string name, string type)
    {
        _sets.Add(name);
        _lines.Add($"set {name} {{ type {type}; flags dynamic, timeout; size {SetSize}; }}");
    }

    private void AddChain(string name, params IEnumerable<string?> rules) =>
        _lines.AddRange([$"chain {name} {{", .. rules.OfType<string>().Select(static rule => $"  {rule};"), "}"]);
}
