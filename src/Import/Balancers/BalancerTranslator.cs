using System.Net;
using Membership.Settings;

namespace Membership.Import.Balancers;

/// <summary>The settings of a resource of <c>type: balancer</c>, and the address and port that it serves.</summary>
internal sealed record ImportedBalancer(ImportSourceLine Origin, IPEndPoint EndPoint, IReadOnlyList<(string Key, string Value)> Settings);

/// <summary>Translates virtual services to balancers. A service that needs IPVS is left out as a whole, with the reason.</summary>
internal sealed class BalancerTranslator(ImportOptions options, List<ImportNote> notes)
{
    /// <summary>The end of each note about something that only IPVS can do.</summary>
    public const string IpvsAdvice = "keep IPVS for this service (docs/operating/ipvs.md)";

    /// <summary>The most servers that a balancer can have.</summary>
    public const int ServersMax = 64;

    private const int ServersInClusterMax = 1024;
    private const int FtpPort = 21;
    private const double PersistenceSecondsMax = 24 * 3600;
    private const double IdleSecondsMin = 60;

    private readonly HashSet<IPAddress> _nodeAddresses =
        [.. options.Nodes.SelectMany(static node => node.Links).Select(static link => IPEndPoint.Parse(link).Address)];

    private readonly HashSet<(IPEndPoint, string)> _translated = [];
    private int _serverCount;

    /// <summary>The services that were left out.</summary>
    public List<OmittedResource> Omitted { get; } = [];

    /// <summary>Returns the balancer for a service, or null after reporting why there is none.</summary>
    public ImportedBalancer? Translate(VirtualService service)
    {
        if (service.Obstacle is { } known) return Omit(service, known);
        if (service.EndPoint is not { Port: > 0 } endPoint) return Omit(service, "it is not defined by one IP address and one port");
        if (FindObstacle(service, endPoint) is { } obstacle) return Omit(service, obstacle);
        if (!_translated.Add((endPoint, service.Protocol))) return Omit(service, "an earlier service has the same address and port");
        _serverCount += service.Servers.Count;
        if (_serverCount > ServersInClusterMax) return Omit(service, $"all balancers together can have {ServersInClusterMax} servers");

        var isNat = service.Servers[0].Forwarding == IpvsForwarding.Nat;
        List<(string Key, string Value)> settings =
        [
            ("ports", $"[{endPoint.Port}]"), ("protocol", service.Protocol), ("method", isNat ? "nat" : "direct"),
            ("scheduler", TranslateScheduler(service, isNat)),
        ];
        if (isNat)
            Report(ImportNoteSeverity.Decision, service.Origin, "with NAT, the servers' gateway must be a virtual IP in the same group");
        if (service.PersistenceSeconds > PersistenceSecondsMax)
            Report(ImportNoteSeverity.Difference, service.Origin, "persistence is limited to 24 hours");
        if (service.PersistenceSeconds >= 1)
            settings.Add(("persistence", ImportRules.FormatSeconds(Math.Min(service.PersistenceSeconds, PersistenceSecondsMax))));
        if (service.IdleSeconds is { } idle && !isNat)
            settings.Add(("idle_timeout", ImportRules.FormatSeconds(Math.Clamp(idle, IdleSecondsMin, PersistenceSecondsMax))));
        settings.AddRange(FormatServers(service.Servers, endPoint));
        if (service.Fallback is { } fallback)
        {
            if (FindFallbackObstacle(service, fallback, endPoint) is { } reason)
                Report(ImportNoteSeverity.Decision, fallback.Origin, $"not imported, because it {reason}");
            else
                settings.Add(("fallback", ImportedConfiguration.FormatMap(
                    FormatTarget(fallback with { Forwarding = service.Servers[0].Forwarding }, endPoint))));
        }
        return new ImportedBalancer(service.Origin, endPoint, settings);
    }

    private string? FindObstacle(VirtualService service, IPEndPoint endPoint)
    {
        if (FindAddressProblem(endPoint.Address) is { } problem) return $"it has {problem}";
        if (service.Protocol is not ("tcp" or "udp")) return "its protocol is neither TCP nor UDP";
        if (endPoint.Port == FtpPort && service.Protocol == "tcp") return "FTP's data connections would not follow the control connection";
        if (service.Scheduler is "fo" or "ovf" or "dh" or "lblc" or "lblcr")
            return $"the scheduler {service.Scheduler} prefers one server, and a balancer would use all of them";
        if (service.Servers.Count is 0 or > ServersMax) return $"a balancer needs 1 to {ServersMax} servers";
        foreach (var server in service.Servers)
            if (FindServerObstacle(service, server, endPoint) is { } reason)
                return $"the server in line {server.Origin.Number} {reason}";
        return service.Servers.DistinctBy(server => GetTarget(server, endPoint)).Count() < service.Servers.Count
            ? "it lists a server twice"
            : null;
    }

    private string? FindServerObstacle(VirtualService service, RealServer server, IPEndPoint endPoint)
    {
        if (server.EndPoint is not { Address: var address }) return "has no valid IP address and port";
        if (server.Forwarding == IpvsForwarding.Other) return "uses neither direct routing nor NAT";
        if (server.Forwarding != service.Servers[0].Forwarding) return "uses a different forwarding method than the first server";
        if (address.AddressFamily != endPoint.AddressFamily) return "has an address of the other IP version";
        if (address.Equals(endPoint.Address)) return "has the address of the service";
        if (server.Weight > ushort.MaxValue) return $"has a weight above {ushort.MaxValue}";
        return FindAddressProblem(address) is { } problem ? $"has {problem}" : null;
    }

    private string? FindFallbackObstacle(VirtualService service, RealServer fallback, IPEndPoint endPoint)
    {
        if (fallback.EndPoint is { } local && local.AddressFamily == endPoint.AddressFamily
            && (local.Address.Equals(IPAddress.Loopback) || local.Address.Equals(IPAddress.IPv6Loopback)))
            return null;
        return FindServerObstacle(service, fallback, endPoint)
            ?? (service.Servers.Any(server => GetTarget(server, endPoint).Equals(GetTarget(fallback, endPoint)))
                ? "is also one of the servers"
                : null);
    }

    private string? FindAddressProblem(IPAddress address) =>
        _nodeAddresses.Contains(address) ? "the address of a director" : NodeAddress.CheckVirtualIp(address, 0);

    private string TranslateScheduler(VirtualService service, bool isNat)
    {
        if (service.Scheduler is "sh" or "mh") return service.HashesPort ? "hash" : "source";
        if (service.Scheduler is not ("rr" or "wrr"))
            Report(
                ImportNoteSeverity.Difference, service.Origin,
                $"the scheduler {service.Scheduler} becomes round-robin, which ignores open connections; otherwise {IpvsAdvice}");
        if (service.Scheduler is "rr" or "lc"
            && service.Servers.Where(static server => server.Weight > 0).DistinctBy(static server => server.Weight).Count() > 1)
            Report(ImportNoteSeverity.Difference, service.Origin, $"the weights now count, although {service.Scheduler} ignored them");
        if (!isNat)
            Report(ImportNoteSeverity.Information, service.Origin, "with scheduler hash, connections would survive the loss of a director");
        return "round-robin";
    }

    // A setting that all servers share is written once, for the balancer.
    private List<(string Key, string Value)> FormatServers(IReadOnlyList<RealServer> servers, IPEndPoint endPoint)
    {
        var settings = servers.Select(ListInheritableSettings).ToList();
        var shared = settings[0].FindAll(setting => settings.TrueForAll(each => each.Contains(setting)));
        var entries = servers.Select((server, index) => ImportedConfiguration.FormatMap(
            [.. FormatTarget(server, endPoint), ("weight", $"{(int)server.Weight}"), .. settings[index].Except(shared)]));
        return [.. shared, ("servers", $"[{string.Join(", ", entries)}]")];
    }

    private List<(string Key, string Value)> ListInheritableSettings(RealServer server)
    {
        List<(string Key, string Value)> settings = [("health", server.Check?.Format(notes) ?? "none")];
        if (server.DrainsOnFailure) settings.Add(("on_failure", "drain"));
        return settings;
    }

    private IEnumerable<(string Key, string Value)> FormatTarget(RealServer server, IPEndPoint service)
    {
        var target = GetTarget(server, service);
        yield return ("address", $"\"{target.Address}\"");
        if (target.Port != service.Port) yield return ("port", $"{target.Port}");
        if (server.EndPoint is { Port: > 0 and var port } && port != target.Port)
            Report(ImportNoteSeverity.Difference, server.Origin, $"direct routing cannot change the port, so it is {target.Port}");
    }

    // The server has an end point, because it has passed validation.
    private static IPEndPoint GetTarget(RealServer server, IPEndPoint service) => new(
        server.EndPoint!.Address, server is { Forwarding: IpvsForwarding.Nat, EndPoint.Port: > 0 and var port } ? port : service.Port);

    private ImportedBalancer? Omit(VirtualService service, string reason)
    {
        Omitted.Add(new OmittedResource(service.Origin.Text, reason));
        Report(
            options.IsStrict ? ImportNoteSeverity.Mistake : ImportNoteSeverity.Decision, service.Origin,
            $"not imported, because {reason}; change that, or {IpvsAdvice}");
        return null;
    }

    private void Report(ImportNoteSeverity kind, ImportSourceLine at, string text) =>
        notes.Add(ImportNote.At(at, kind, $"{at.Text}: {text}"));
}
