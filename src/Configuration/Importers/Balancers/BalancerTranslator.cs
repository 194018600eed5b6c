using System.Net;

namespace Membership.Import.Balancers;

/// <summary>The settings of a resource of <c>type: balancer</c>, and the address that it serves.</summary>
/// <param name="Port">The port after which the resource is named.</param>
internal sealed record ImportedBalancer(
    ImportSourceLine Origin, IPAddress Address, int Port, IReadOnlyList<(string Key, string Value)> Settings);

/// <summary>Translates virtual services to balancers. A service that needs IPVS is left out, with the reason.</summary>
internal sealed class BalancerTranslator(ImportOptions options, List<ImportNote> notes)
{
    /// <summary>The end of each note about something that only IPVS can do.</summary>
    public const string IpvsAdvice = "keep IPVS for this service (docs/recipes/load-balancing.md#ipvs)";

    /// <summary>The most servers that a balancer can have, and that all balancers can have together.</summary>
    public const int ServersMax = 1024;

    private const int PortEntriesMax = 64;
    private const double PersistenceSecondsMax = 24 * 3600;
    private const double IdleSecondsMin = 60;

    private readonly HashSet<IPAddress> _nodeAddresses =
        [.. options.Nodes.SelectMany(static node => node.Links).Select(static link => IPEndPoint.Parse(link).Address)];

    private readonly BalancerPortAllocator _ports = new();
    private int _serverCount;

    /// <summary>Returns the balancers in file order, and lists each line of the services that are left out.</summary>
    public List<ImportedBalancer> Translate(IReadOnlyList<VirtualService> services)
    {
        var results = services.SelectMany(SplitByPort).Index()
            .OrderBy(static each => BalancerPortAllocator.GetPrecedence(each.Item))
            .Select(each => (each.Index, Service: each.Item, Balancers: Translate(each.Item)))
            .OrderBy(static each => each.Index)
            .ToList();
        var lines = results.DistinctBy(static each => (each.Service.Lines, each.Balancers.Count > 0))
            .SelectMany(static each => each.Service.Lines.Select(line => (Line: line, IsImported: each.Balancers.Count > 0)))
            .ToLookup(static each => each.IsImported, static each => each.Line);
        foreach (var line in lines[false].Except(lines[true]))
            Report(ImportNoteSeverity.Difference, line, "not imported, because its virtual service is left out");
        return [.. results.SelectMany(static each => each.Balancers)];
    }

    // A server can have a port of its own only in a balancer with a single port.
    private static IEnumerable<VirtualService> SplitByPort(VirtualService service) =>
        service is { Ports.Count: > 1, IsNat: true, HasAllPorts: false }
        && service.Servers.Append(service.Fallback).Any(static server => server?.EndPoint is { Port: > 0 })
            ? service.Ports.Select(port => service with { Ports = [port] })
            : [service];

    private List<ImportedBalancer> Translate(VirtualService service)
    {
        if (service.FirewallMark is { } mark)
            return Omit(service, "a firewall mark does not tell the address and the ports", Explain(mark));
        if (_serverCount + service.Servers.Count > ServersMax)
            return Omit(service, $"all balancers together can have {ServersMax} servers");
        if (VirtualServiceValidator.FindObstacle(service, _nodeAddresses) is { } obstacle) return Omit(service, obstacle);

        var address = service.Address!;   // The validator has checked it.
        var parts = _ports.Allocate(service, address).Chunk(PortEntriesMax).ToList();
        if (parts.Count == 0) return Omit(service, "an earlier service has the same address and port");
        if (_serverCount + (parts.Count * service.Servers.Count) > ServersMax)
            return Omit(service, $"all balancers together can have {ServersMax} servers");
        _serverCount += parts.Count * service.Servers.Count;
        ReportPorts(service, parts.Count);
        var settings = ListSettings(RemoveRepeatedServers(service));
        return parts.ConvertAll(ports =>
            new ImportedBalancer(service.Origin, address, service.Ports.Min(), [("ports", $"[{string.Join(", ", ports)}]"), .. settings]));
    }

    private static string Explain(string mark) =>
        $"find the firewall rule that sets the mark {mark}, write its address and one of its ports in place of the mark, and import again. "
        + "Then list all its ports in the balancer, as in ports: [80, 443, 30000-30100], and delete the rule";

    private void ReportPorts(VirtualService service, int balancerCount)
    {
        if (balancerCount > 1)
            Report(ImportNoteSeverity.Difference, service.Origin, $"its ports need {balancerCount} balancers, each with its own state");
        if (service.HasAllPorts)
            Report(ImportNoteSeverity.Information, service.Origin, "port 0 becomes all ports of the address that no other service has");
        else if (BalancerPortAllocator.IsFtp(service))
            Report(
                ImportNoteSeverity.Decision, service.Origin,
                "FTP's data connections are balanced as ports 20 and 1024-65535; narrow that range to the servers' passive ports"
                + (service.IsNat ? ". Nothing rewrites FTP's replies, so the servers must announce the virtual IP in passive mode" : ""));
        else if (service is { Ports.Count: > 1, PersistenceSeconds: >= 1 })
            Report(ImportNoteSeverity.Difference, service.Origin, "the ports of the group are one service, so persistence spans them");
    }

    private VirtualService RemoveRepeatedServers(VirtualService service)
    {
        var groups = service.Servers.GroupBy(service.GetTarget).ToList();
        foreach (var repeated in groups.SelectMany(static group => group.Skip(1)))
            Report(ImportNoteSeverity.Difference, repeated.Origin, "not imported, because an earlier line sends to the same server");
        return service with { Servers = groups.ConvertAll(static group => group.First()) };
    }

    private List<(string Key, string Value)> ListSettings(VirtualService service)
    {
        var fallback = SelectFallback(service);
        var usesSourceNat = ReportRouting(service, fallback);
        List<(string Key, string Value)> settings = [("protocol", service.Protocol), ("method", service.IsNat ? "nat" : "direct")];
        if (usesSourceNat) settings.Add(("source_nat", "true"));
        settings.Add(("scheduler", TranslateScheduler(service, usesSourceNat)));
        if (service.PersistenceSeconds > PersistenceSecondsMax)
            Report(ImportNoteSeverity.Difference, service.Origin, "persistence is limited to 24 hours");
        if (service.PersistenceSeconds >= 1)
            settings.Add(("persistence", ImportRules.FormatSeconds(Math.Min(service.PersistenceSeconds, PersistenceSecondsMax))));
        if (service.IdleSeconds is { } idle && !service.IsNat)
            settings.Add(("idle_timeout", ImportRules.FormatSeconds(Math.Clamp(idle, IdleSecondsMin, PersistenceSecondsMax))));
        var servers = new BalancerServerFormatter(service, notes);
        settings.AddRange([.. servers.FormatServers(), .. servers.FormatMinimum(hasFallback: fallback is not null)]);
        if (fallback is not null) settings.Add(("fallback", ImportedConfiguration.FormatMap(servers.FormatTarget(fallback))));
        return [.. settings, .. BalancerServerFormatter.FormatNotify(service.Notify)];
    }

    private RealServer? SelectFallback(VirtualService service)
    {
        if (service.Fallback is not { } fallback) return null;
        if (VirtualServiceValidator.FindFallbackObstacle(service, fallback) is not { } reason)
            return fallback with { Forwarding = service.Servers[0].Forwarding };
        Report(ImportNoteSeverity.Decision, fallback.Origin, $"not imported, because it {reason}");
        return null;
    }

    // Reports what the servers need. Returns whether the balancer needs source NAT.
    private bool ReportRouting(VirtualService service, RealServer? fallback)
    {
        var onNodes = service.Servers.Append(fallback).OfType<RealServer>()
            .Where(server => server.EndPoint is { } endPoint && _nodeAddresses.Contains(endPoint.Address)).ToList();
        foreach (var server in onNodes)
            Report(ImportNoteSeverity.Decision, server.Origin, service.IsNat
                ? "this server is a node, which needs source_nat, so all servers see the director's address instead of the client's. "
                  + "To keep the client's, use method: direct and delete source_nat"
                : $"this server is a node, where the cluster handles the virtual IP; remove {service.Address} from its lo, "
                  + "and remove any script or firewall rule that keeps it there or redirects it");
        if (service.IsNat && onNodes.Count == 0)
            Report(
                ImportNoteSeverity.Decision, service.Origin,
                "with NAT, the servers' gateway must be a virtual IP in the same group; if it is not, or if clients are on the servers' "
                + "network, add source_nat: true");
        return service.IsNat && onNodes.Count > 0;
    }

    // All nodes compute the same hash, so a new director finds each client's server. Behind source NAT, connections break regardless.
    private string TranslateScheduler(VirtualService service, bool usesSourceNat)
    {
        var (old, isPersistent) = (service.Scheduler, service.PersistenceSeconds >= 1);
        if (old is "rr" or "lc"
            && service.Servers.Where(static server => server.Weight > 0).DistinctBy(static server => server.Weight).Count() > 1)
            Report(ImportNoteSeverity.Difference, service.Origin, $"the weights now count, although {old} ignored them");
        var isHash = old is "sh" or "mh";
        var (scheduler, effect) = isPersistent || (isHash && !service.HashesPort)
            ? ("source", "which keeps each client on its server over a failover")
            : usesSourceNat && !isHash ? ("round-robin", "because no scheduler keeps connections over a failover with source NAT")
            : ("hash", "which keeps each connection on its server over a failover");
        Report(
            isHash ? ImportNoteSeverity.Information : ImportNoteSeverity.Difference, service.Origin,
            $"the scheduler {old} becomes {scheduler}, {effect}"
            + (service.IsNat && !usesSourceNat ? "; with NAT, open connections may still break" : "")
            + (isHash || old is "rr" or "wrr" ? "" : ". It does not count open connections"));
        return scheduler;
    }

    private List<ImportedBalancer> Omit(VirtualService service, string reason, string remedy = $"change that, or {IpvsAdvice}")
    {
        notes.Add(ImportNote.Omit(service.Origin, service.Origin.Text, reason, remedy));
        return [];
    }

    private void Report(ImportNoteSeverity kind, ImportSourceLine at, string text) =>
        notes.Add(ImportNote.At(at, kind, $"{at.Text}: {text}"));
}
