namespace Membership.Keeper.Balancing;

/// <summary>The nft expressions that the chains of one balancer share.</summary>
/// <remarks>
/// While a packet is in these chains, its mark identifies the chosen server. One map then serves all servers, so the number of lookups
/// for a packet does not depend on how many there are. The mark is cleared before the packet leaves.
/// </remarks>
internal sealed class RuleTerms(BalancerSettings settings)
{
    public const string OpenMap = "open";
    public const string ClosingMap = "closing";
    public const string PassedMap = "passed";
    public const string ClientsMap = "clients";
    public const string IsSyn = "tcp flags & (syn | ack) == syn";
    public const string ShortTimeout = "timeout 60s";

    /// <summary>After the lease guard of the address (-300), and before connection tracking (-200).</summary>
    public const int EntryPriority = -250;

    /// <summary>After the host's filter chains, where IPVS also takes its packets.</summary>
    public const int AdmittedPriority = 99;

    private readonly Dictionary<string, uint> _marks = AssignMarks(settings);

    public BalancerSettings Settings => settings;

    /// <summary>The family of the table, which is also the name of its network header.</summary>
    public string Family => settings.IsIpv6 ? "ip6" : "ip";

    public string Protocol => settings.Protocol;

    public string Ports => FormatSet(settings.ListPorts());

    public string Service => $"{Family} daddr {settings.Address} {Protocol} dport {Ports}";

    public string Client => $"{Family} saddr";

    /// <summary>
    /// The client's address and both ports. nft 1.0.6 cannot update a map whose key exceeds 16 bytes, so the first four bytes of an IPv6
    /// address are left out. Connections that differ only there share a server.
    /// </summary>
    public string Flow => settings.IsIpv6 ? "@nh,96,96 . @th,0,32" : "ip saddr . th sport . th dport";

    public static string FormatSet<T>(IEnumerable<T> items) => $"{{ {string.Join(", ", items)} }}";

    /// <summary>Returns the counter of the new connections that reach the host's input rules.</summary>
    public static string GetArrivedCounter(RulePurpose purpose) => purpose == RulePurpose.Server ? "server_arrived" : "arrived";

    /// <summary>Returns the counter of those that the rules accept.</summary>
    public static string GetAdmittedCounter(RulePurpose purpose) => purpose == RulePurpose.Server ? "server_admitted" : "admitted";

    public uint GetMark(ServerSettings server) => _marks[server.Name];

    /// <summary>Returns a rule that applies if the mark belongs to one of the servers, or null if there are none.</summary>
    /// <param name="lookup">The statement that sets the mark, or an empty text.</param>
    public string? IfMarked(string lookup, IEnumerable<PlannedServer> servers, string action) =>
        servers.Select(each => GetMark(each.Settings)).ToList() is [_, ..] marks
            ? $"{lookup} meta mark {FormatSet(marks)} {action}".TrimStart()
            : null;

    /// <summary>Returns a rule that continues in the chain PREFIX_SERVER of the marked server, or null if there are no servers.</summary>
    public string? Dispatch(string prefix, IEnumerable<PlannedServer> servers) =>
        servers.Select(each => $"{GetMark(each.Settings)} : goto {prefix}_{each.Id}").ToList() is [_, ..] entries
            ? $"meta mark vmap {FormatSet(entries)}"
            : null;

    public static string Find(string map, string key) => $"meta mark set {key} map @{map}";

    /// <summary>An existing entry gets a new timeout and keeps its server. If the map is full, the rule ends here.</summary>
    public static string Remember(string map, string key, string timeout) => $"update @{map} {{ {key} {timeout} : meta mark }}";

    public static string Forget(string map, string key) => $"delete @{map} {{ {key} : 0 }}";

    /// <summary>An entry must be created with its longest timeout, or a saved rule set that contains it does not load.</summary>
    public string RememberFlow() => Remember(OpenMap, Flow, $"timeout {settings.IdleTimeoutMs}ms");

    public string RememberClient() => Remember(ClientsMap, Client, $"timeout {settings.PersistenceMs}ms");

    /// <summary>A mark depends on the server's name, so the entries in the maps stay valid when other servers come and go.</summary>
    private static Dictionary<string, uint> AssignMarks(BalancerSettings settings)
    {
        Dictionary<string, uint> marks = [];
        HashSet<uint> taken = [0];
        foreach (var name in settings.ListServersAndFallback().Select(static each => each.Name).Order(StringComparer.Ordinal))
        {
            var mark = unchecked((uint)SlotTable.Hash(name));
            while (!taken.Add(mark)) mark = unchecked(mark + 1);
            marks[name] = mark;
        }

        return marks;
    }
}
