using System.Net;
using System.Net.Sockets;

namespace Membership.Import.Balancers;

/// <summary>Reads the health checks of one virtual service in ldirectord.cf, with ldirectord's defaults.</summary>
/// <param name="section">The line <c>virtual</c>.</param>
/// <param name="service">The address and port of the service, or null if it has a firewall mark.</param>
/// <param name="transport">tcp or udp.</param>
internal sealed class LdirectordCheckReader(
    LdirectordSettings settings, LdirectordSetting section, IPEndPoint? service, string transport, List<ImportNote> notes)
{
    private const int DefaultIntervalSeconds = 10;
    private const int DefaultConnectSeconds = 5;
    private const int DefaultNegotiateSeconds = 30;

    /// <summary>The protocol that ldirectord speaks on each port by default, and the port of each protocol.</summary>
    private static readonly (int Port, string Name)[] KnownServices =
    [
        (21, "ftp"), (25, "smtp"), (53, "dns"), (80, "http"), (110, "pop"), (119, "nntp"), (143, "imap"), (389, "ldap"), (443, "https"),
        (587, "submission"), (636, "ldaps"), (993, "imaps"), (995, "pops"), (1521, "oracle"), (1812, "radius"), (3128, "http_proxy"),
        (3306, "mysql"), (5060, "sip"), (5432, "pgsql"),
    ];

    /// <summary>Returns the check of a server, or null if it is not checked.</summary>
    /// <param name="request">The server's own request, or null.</param>
    /// <param name="receive">The server's own expected response, or null.</param>
    public RealServerCheck? Read(IPEndPoint server, string? request, string? receive)
    {
        if (service is null) return null;
        var type = Consume("checktype") ?? "negotiate";
        if (type.All(char.IsAsciiDigit))
        {
            settings.Report(ImportNoteSeverity.Difference, section, $"every check sends the request, despite checktype={type}");
            type = "negotiate";
        }
        if (type is "on" or "off") return null;
        var check = ReadSchedule(type == "negotiate", server);
        return type switch
        {
            "connect" when transport == "tcp" => check,
            "connect" or "ping" => check with { Command = RealServerCheck.Ping(server.Address) },
            "external" or "external-perl" when (Consume("checkcommand") ?? "/bin/true") is var program
                && ImportRules.IsAbsoluteProgramPath(program) && !program.Any(char.IsControl) => check with
                {
                    Command =
                    [
                        program, $"{service.Address}", $"{service.Port}", $"{server.Address}",
                        $"{(server.Port > 0 ? server.Port : service.Port)}",
                    ],
                },
            "negotiate" => ReadNegotiation(check, service.Port, request, receive),
            _ => check.ReplaceUnsupported($"checktype={type}", transport, notes),
        };
    }

    private RealServerCheck? ReadNegotiation(RealServerCheck check, int port, string? request, string? receive)
    {
        var name = Consume("service") ?? Array.Find(KnownServices, each => each.Port == port).Name ?? "none";
        if (port == 0 && check.Port is null && Array.Find(KnownServices, each => each.Name == name) is { Port: > 0 } known)
            check = check with { Port = known.Port };
        return name switch
        {
            "none" => null,
            "http" or "https" => check with
            {
                Path = request ?? Consume("request") ?? "/",
                Pattern = receive ?? Consume("receive"),
                UsesTls = name == "https",
                Host = Consume("virtualhost"),
            },
            "smtp" or "submission" => check.WithSmtp(null, notes),
            "dns" when ReadQuery(check, request ?? Consume("request") ?? "", receive ?? Consume("receive")) is { } query => query,
            _ => check.ReplaceUnsupported($"service {name}", transport, notes),
        };
    }

    // ldirectord looks up the addresses of a name, or the name of an address, and matches the answer against a regular expression.
    private RealServerCheck? ReadQuery(RealServerCheck check, string request, string? receive)
    {
        static bool IsIpv4(string? text) => ImportedAddressParser.Parse(text ?? "") is { AddressFamily: AddressFamily.InterNetwork };

        var (name, expected) = (request.TrimStart('/'), receive?.Replace("\\.", ".", StringComparison.Ordinal).Trim('^', '$'));
        if (IsIpv4(name) || !IsIpv4(expected)) expected = null;
        var query = IsIpv4(name)
            ? check.WithQuery($"{string.Join('.', Enumerable.Reverse(name.Split('.')))}.in-addr.arpa", "PTR", null)
            : check.WithQuery(name, "A", expected);
        if (query is not null && expected is null && receive is not null)
            settings.Report(
                ImportNoteSeverity.Decision, section, $"the DNS check accepts any answer, because {receive} is not one expected address");
        if (query is not null && transport == "tcp") settings.Report(ImportNoteSeverity.Difference, section, "the DNS check uses UDP");
        return query;
    }

    private RealServerCheck ReadSchedule(bool negotiates, IPEndPoint server)
    {
        int? Read(string key) => settings.ConsumeNumber(section, key);
        var timeout = negotiates
            ? Read("negotiatetimeout") ?? Read("checktimeout") ?? DefaultNegotiateSeconds
            : Read("checktimeout") ?? Read("negotiatetimeout") ?? DefaultConnectSeconds;
        var port = settings.Consume(section, "checkport") is { } line ? settings.ParsePort(line, line.Value) : server.Port;
        return new RealServerCheck(section.Origin, Read("checkinterval") ?? DefaultIntervalSeconds, timeout, Read("failurecount") ?? 1)
        {
            Port = port > 0 ? port : null,
        };
    }

    private string? Consume(string key) => settings.Consume(section, key)?.Value;
}
