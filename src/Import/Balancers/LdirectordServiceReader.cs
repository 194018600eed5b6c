using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;
using Membership.Settings;

namespace Membership.Import.Balancers;

/// <summary>Reads the virtual services of an ldirectord.cf, with ldirectord's defaults. Reports each line that it does not use.</summary>
internal sealed partial class LdirectordServiceReader(
    IReadOnlyList<LdirectordSetting> settings, ImportOptions options, List<ImportNote> notes)
{
    private const int DefaultIntervalSeconds = 10;
    private const int DefaultConnectSeconds = 5;
    private const int DefaultNegotiateSeconds = 30;
    private const int DnsPort = 53;

    /// <summary>The ports other than those of HTTP and HTTPS whose protocol ldirectord speaks by default.</summary>
    private static readonly int[] NegotiatedPorts =
        [21, 25, 53, 110, 119, 143, 389, 587, 636, 993, 995, 1521, 1812, 3128, 3306, 5060, 5432];

    private readonly HashSet<LdirectordSetting> _used = [];
    private readonly ILookup<string, LdirectordSetting> _globals = settings.ToLookup(static setting => setting.Key);

    private readonly string[][] _portNames =
    [
        .. (options.Machine.ReadText("/etc/services") ?? "").Split('\n')
            .Select(static line => line.Split('#')[0].Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries)),
    ];

    /// <summary>Returns the services. Stops after the first that exceeds the limit of resources.</summary>
    public List<VirtualService> Read()
    {
        List<VirtualService> services = [.. _globals["virtual"].Take(ConfigurationLimits.ResourcesMax + 1).Select(ReadService)];
        foreach (var setting in settings.SelectMany(static setting => setting.Children.Prepend(setting)).Except(_used))
        {
            var (kind, reason) = setting.Key switch
            {
                "logfile" or "supervised" or "fork" => (ImportNoteSeverity.Information, "membershipd logs to the journal"),
                "autoreload" or "callback" => (ImportNoteSeverity.Difference, "apply changes with mbr config reload"),
                "maintenancedir" => (ImportNoteSeverity.Decision, "use mbr balancer drain or disable instead"),
                "execute" => (ImportNoteSeverity.Decision, "import that configuration separately"),
                "netmask" => (ImportNoteSeverity.Difference, "persistence applies to single client addresses"),
                _ => (ImportNoteSeverity.Difference, "not imported; it has no equivalent, no check uses it, or another line overrides it"),
            };
            Report(kind, setting, reason);
        }
        return services;
    }

    private VirtualService ReadService(LdirectordSetting section)
    {
        _used.Add(section);
        var endPoint = section.Value.All(char.IsAsciiDigit) ? null : ParseEndPoints(section, section.Value).FirstOrDefault();
        var service = new VirtualService(section.Origin, endPoint)
        {
            Protocol = Find(section, "protocol")?.Value ?? (endPoint?.Port == DnsPort ? "udp" : "tcp"),
            Scheduler = Find(section, "scheduler")?.Value ?? "wrr",
            PersistenceSeconds = ReadNumber(Find(section, "persistent")) ?? 0,
            Servers = [],
            Obstacle = Find(section, "ops")?.Value == "yes" ? "it uses ops"
                : Find(section, "checktype")?.Value == "off" ? "checktype=off disables all its servers"
                : null,
        };
        return service with
        {
            Servers =
            [
                .. section.Children.Where(static line => line.Key == "real").SelectMany(line => ReadServers(line, section, service))
                    .Take(BalancerTranslator.ServersMax + 1),
            ],
            Fallback = Find(section, "fallback") is { } fallback ? ReadServers(fallback, section, service).First() : null,
        };
    }

    // Returns at least one server. It has no end point if the line is malformed.
    private IEnumerable<RealServer> ReadServers(LdirectordSetting line, LdirectordSetting section, VirtualService service)
    {
        _used.Add(line);
        var parts = ServerPattern().Match(line.Value).Groups;
        var forwarding = parts["method"].Value switch
        {
            "gate" or "" => IpvsForwarding.Direct,
            "masq" => IpvsForwarding.Nat,
            _ => IpvsForwarding.Other,
        };
        if (parts["rest"].Length > 0) Report(ImportNoteSeverity.Decision, line, $"{parts["rest"].Value} is not imported");
        var endPoints = ParseEndPoints(line, parts["address"].Value).DefaultIfEmpty();
        return endPoints.Select(server => new RealServer(line.Origin, server, forwarding)
        {
            Weight = parts["weight"].Success ? double.Parse(parts["weight"].Value, CultureInfo.InvariantCulture) : 1,
            DrainsOnFailure = Find(section, "quiescent")?.Value != "no",
            Check = line.Key == "real" && server is not null ? ReadCheck(section, service, server, parts) : null,
        });
    }

    private RealServerCheck? ReadCheck(LdirectordSetting section, VirtualService service, IPEndPoint server, GroupCollection serverParts)
    {
        if (service.EndPoint is not { } endPoint) return null;
        var type = Find(section, "checktype")?.Value ?? "negotiate";
        if (type.All(char.IsAsciiDigit))
        {
            Report(ImportNoteSeverity.Difference, section, $"every check sends the request, despite checktype={type}");
            type = "negotiate";
        }
        var check = ReadSchedule(section, type == "negotiate", server);
        switch (type)
        {
            case "on" or "off":
                return null;
            case "connect" when service.Protocol == "tcp":
                return check;
            case "connect" or "ping":
                return check with { Command = RealServerCheck.Ping(server.Address) };
            case "external" or "external-perl" when (Find(section, "checkcommand")?.Value ?? "/bin/true") is var program
                && ImportRules.IsAbsoluteProgramPath(program) && !program.Any(char.IsControl):
                return check with { Command = [program, $"{endPoint.Address}", $"{endPoint.Port}", $"{server.Address}", $"{server.Port}"] };
            case not "negotiate":
                return check.ReplaceUnsupported($"checktype={type}", service.Protocol, notes);
        }

        var protocol = Find(section, "service")?.Value ?? endPoint.Port switch
        {
            80 => "http",
            443 => "https",
            var port => NegotiatedPorts.Contains(port) ? $"on port {port}" : "none",
        };
        if (protocol == "none") return null;
        if (protocol is not ("http" or "https")) return check.ReplaceUnsupported($"service {protocol}", service.Protocol, notes);
        string? ReadOverridable(string key) => serverParts[key].Success ? serverParts[key].Value : Find(section, key)?.Value;
        return check with
        {
            Path = ReadOverridable("request") ?? "/",
            Pattern = ReadOverridable("receive"),
            UsesTls = protocol == "https",
            Host = Find(section, "virtualhost")?.Value,
        };
    }

    private RealServerCheck ReadSchedule(LdirectordSetting section, bool negotiates, IPEndPoint server)
    {
        var (connect, negotiate) = (ReadNumber(Find(section, "checktimeout")), ReadNumber(Find(section, "negotiatetimeout")));
        return new RealServerCheck(
            section.Origin, ReadNumber(Find(section, "checkinterval")) ?? DefaultIntervalSeconds,
            negotiates ? negotiate ?? connect ?? DefaultNegotiateSeconds : connect ?? negotiate ?? DefaultConnectSeconds,
            ReadNumber(Find(section, "failurecount")) ?? 1)
        {
            Port = (Find(section, "checkport") is { } line ? ParsePort(line, line.Value) : server.Port) is > 0 and var port ? port : null,
        };
    }

    // The forms are HOST, [IPV6] and HOST->HOST, each with an optional :PORT.
    private IEnumerable<IPEndPoint> ParseEndPoints(LdirectordSetting line, string text)
    {
        var colon = text.EndsWith(']') ? -1 : text.LastIndexOf(':');
        var hosts = (colon < 0 ? text : text[..colon]).Split("->", 2);
        return (colon < 0 ? 0 : ParsePort(line, text[(colon + 1)..])) is { } port
            && ParseHost(line, hosts[0]) is { } first && ParseHost(line, hosts[^1]) is { } last
            ? ImportedAddressParser.ExpandRange(first, last).Select(address => new IPEndPoint(address, port))
            : [];
    }

    private IPAddress? ParseHost(LdirectordSetting line, string host)
    {
        if (ImportedAddressParser.ParseUnscoped(host.Trim('[', ']')) is { } address) return address;
        if (options.Addresses.GetValueOrDefault(host) is [var given, ..]) return given;
        Report(ImportNoteSeverity.Mistake, line, $"{host} is not an IP address; specify it with --address {host}=ADDRESS");
        return null;
    }

    private int? ParsePort(LdirectordSetting line, string text)
    {
        var number = Array.Find(_portNames, words => words.Length > 1 && words.Contains(text))?[1].Split('/')[0] ?? text;
        if (ushort.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out var port)) return port;
        Report(ImportNoteSeverity.Mistake, line, $"{text} is neither a port number nor a name in /etc/services; write the number");
        return null;
    }

    private int? ReadNumber(LdirectordSetting? line)
    {
        if (line is null) return null;
        if (int.TryParse(line.Value, NumberStyles.None, CultureInfo.InvariantCulture, out var number)) return number;
        Report(ImportNoteSeverity.Mistake, line, "the value must be a whole number");
        return null;
    }

    // A service's own setting overrides the global one.
    private LdirectordSetting? Find(LdirectordSetting section, string key)
    {
        var setting = section.Children.FindLast(line => line.Key == key) ?? _globals[key].LastOrDefault();
        if (setting is not null) _used.Add(setting);
        return setting;
    }

    private void Report(ImportNoteSeverity kind, LdirectordSetting line, string text) =>
        notes.Add(ImportNote.At(line.Origin, kind, $"{line.Origin.Text}: {text}"));

    [GeneratedRegex(
        """^(?<address>\S*)\s*(?<method>\S*)\s*(?<weight>[0-9]+)?\s*("(?<request>[^"]*)"[\s,]*"(?<receive>.*)")?\s*(?<rest>.*)""")]
    private static partial Regex ServerPattern();
}
