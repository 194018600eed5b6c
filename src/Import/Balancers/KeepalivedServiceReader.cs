using System.Globalization;
using System.Net;
using Membership.Import.Routers;
using Membership.Settings;

namespace Membership.Import.Balancers;

/// <summary>Reads the <c>virtual_server</c> sections of a keepalived.conf, with keepalived's defaults.</summary>
/// <param name="readNumber">Reads the number in a line, or returns the default if there is no line.</param>
/// <param name="parseCommand">Reads the command in a line. Returns null after reporting why it cannot be used.</param>
internal sealed class KeepalivedServiceReader(
    IReadOnlyList<KeepalivedLine> lines,
    List<ImportNote> notes,
    Func<KeepalivedLine?, double, double> readNumber,
    Func<KeepalivedLine, List<string>?> parseCommand)
{
    private const int DefaultPersistenceSeconds = 360;
    private const int DefaultIntervalSeconds = 60;
    private const int DefaultTimeoutSeconds = 5;

    /// <summary>Returns one service for each address and port. Stops after the first that exceeds the limit of resources.</summary>
    public List<VirtualService> Read() =>
        [.. lines.Where(static line => line.Key == "virtual_server").SelectMany(ReadServices).Take(ConfigurationLimits.ResourcesMax + 1)];

    private IEnumerable<VirtualService> ReadServices(KeepalivedLine section)
    {
        var protocol = section.MarkUsed().ConsumeLastChild("protocol")?.Value.ToLowerInvariant();
        if (protocol is null)
            Report(ImportNoteSeverity.Decision, section, "it names no protocol, so it is UDP, as in keepalived 2.2; check that");
        protocol ??= "udp";
        var forwarding = ReadForwarding(Consume(section, "lvs_method", "lb_kind"), IpvsForwarding.Nat);
        var service = new VirtualService(section.Origin, ParseEndPoint(section))
        {
            Protocol = protocol,
            IdleSeconds = ReadIdleSeconds(protocol),
            Scheduler = Consume(section, "lvs_sched", "lb_algo")?.Value ?? "wlc",
            HashesPort = Consume(section, "sh-port", "mh-port", "flag-2") is not null,
            PersistenceSeconds = section.ConsumeLastChild("persistence_timeout") is { } persistence
                ? readNumber(persistence.Value.Length == 0 ? null : persistence, DefaultPersistenceSeconds)
                : 0,
            Servers =
            [
                .. section.Children.Where(static line => line.Key == "real_server")
                    .Select(server => ReadServer(server.MarkUsed(), section, forwarding, protocol)),
            ],
            Fallback = section.ConsumeLastChild("sorry_server") is { } sorry
                ? new RealServer(
                    sorry.Origin, ParseEndPoint(sorry), ReadForwarding(section.ConsumeLastChild("sorry_server_lvs_method"), forwarding))
                : null,
            Obstacle = Consume(section, "ops", "persistence_engine") is { } special ? $"it uses {special.Key}" : null,
        };
        if (section.Words is not [_, "group", var name, ..]) return [service];
        if (lines.FirstOrDefault(line => line.Key == "virtual_server_group" && line.Value == name) is not { Children.Count: > 0 } group)
            return [service with { Obstacle = "its virtual_server_group is missing or empty" }];
        return group.MarkUsed().Children.SelectMany(entry =>
            ExpandRange(entry.MarkUsed()).Select(endPoint => service with { Origin = entry.Origin, EndPoint = endPoint }));
    }

    // The format is: lvs_timeouts [tcp SECONDS] [tcpfin SECONDS] [udp SECONDS]
    private int? ReadIdleSeconds(string protocol) =>
        lines.Where(static line => line.Key == "global_defs").SelectMany(static section => section.Children)
            .LastOrDefault(static line => line.Key == "lvs_timeouts") is { } timeouts
        && int.TryParse(
            timeouts.Words.SkipWhile(word => word != protocol).ElementAtOrDefault(1), NumberStyles.None, CultureInfo.InvariantCulture,
            out var seconds)
        && seconds > 0
            ? seconds
            : null;

    // The end of a range replaces the last part of the address: 10.0.0.3-10, or in hexadecimal fd00::2-f.
    private static IEnumerable<IPEndPoint?> ExpandRange(KeepalivedLine entry)
    {
        if (entry.Key.Split('-') is not [var first, var end]) return [ParseEndPoint(entry.Key, entry.Value)];
        var last = ImportedAddressParser.Parse(end)
            ?? ImportedAddressParser.Parse(first[..(first.AsSpan().LastIndexOfAny('.', ':') + 1)] + end);
        return ParseEndPoint(first, entry.Value) is { } start && last is not null
            ? ImportedAddressParser.ExpandRange(start.Address, last).Select(address => new IPEndPoint(address, start.Port)).DefaultIfEmpty()
            : [null];
    }

    private RealServer ReadServer(KeepalivedLine server, KeepalivedLine service, IpvsForwarding forwarding, string protocol)
    {
        var checks = server.Children.FindAll(static line =>
            line.Key is "HTTP_GET" or "SSL_GET" || line.Key.EndsWith("_CHECK", StringComparison.Ordinal));
        foreach (var extra in checks.Skip(1)) Skip(extra, "a server has only one check; combine them in a check of the kind command");
        var endPoint = ParseEndPoint(server);
        return new RealServer(server.Origin, endPoint, ReadForwarding(Consume(server, "lvs_method", "lb_kind"), forwarding))
        {
            Weight = readNumber(Inherit("weight", server, service), 1),
            DrainsOnFailure = Inherit("inhibit_on_failure", server, service) is { Value: not ("false" or "off" or "no") },
            Check = checks is [var check, ..] && endPoint is not null
                ? ReadCheck([check.MarkUsed(), server, service], endPoint, protocol)
                : null,
        };
    }

    /// <param name="scopes">The sections of the check, its server and its service.</param>
    private RealServerCheck? ReadCheck(KeepalivedLine[] scopes, IPEndPoint server, string protocol)
    {
        var section = scopes[0];
        var retries = readNumber(section.ConsumeLastChild("nb_get_retry") ?? Inherit("retry", scopes), section.Key == "MISC_CHECK" ? 0 : 1);
        var every = readNumber(Inherit("delay_loop", scopes), DefaultIntervalSeconds);
        if (Inherit("delay_before_retry", scopes) is not null || retries > 0)
            Report(ImportNoteSeverity.Difference, section, "a failed check is repeated after delay_loop instead of delay_before_retry");
        var timeout = readNumber(Inherit("connect_timeout", scopes), DefaultTimeoutSeconds);
        var check = new RealServerCheck(section.Origin, every, timeout, retries + 1)
        {
            Address = ReadValue(section, "connect_ip", static text => ParseEndPoint(text, ""))?.Address,
            Port = (ReadValue(section, "connect_port", static text => ParseEndPoint("::1", text)) ?? server).Port is > 0 and var port
                ? port
                : null,
        };
        return section.Key switch
        {
            "TCP_CHECK" => check,
            "HTTP_GET" or "SSL_GET" => ReadRequest(scopes, check),
            "PING_CHECK" => check with { Command = RealServerCheck.Ping(check.Address ?? server.Address) },
            "MISC_CHECK" when section.ConsumeLastChild("misc_path") is { } path && parseCommand(path) is { } command =>
                ReadCommand(section, check with { Command = command }),
            _ => check.ReplaceUnsupported(section.Key, protocol, notes),
        };
    }

    private RealServerCheck ReadCommand(KeepalivedLine section, RealServerCheck check)
    {
        if (section.ConsumeLastChild("misc_dynamic") is { } dynamic)
            Skip(dynamic, "every exit code but 0 now fails the server; set weights with mbr balancer weight");
        if (section.ConsumeLastChild("user") is { } user) Skip(user, "the check runs as root unless you add user to it");
        return check with { TimeoutSeconds = readNumber(section.ConsumeLastChild("misc_timeout"), check.EverySeconds) };
    }

    private RealServerCheck ReadRequest(KeepalivedLine[] scopes, RealServerCheck check)
    {
        if (scopes[0].Children.FindAll(static line => line.Key == "url") is not [var url, .. var others])
        {
            Report(ImportNoteSeverity.Decision, scopes[0], "it has no url, so only the TCP port is checked");
            return check;
        }
        foreach (var other in others) Skip(other, "only the first url is checked");
        if (url.MarkUsed().ConsumeLastChild("digest") is { } digest) Skip(digest, "to check the content, set expect to a text in the page");
        var pattern = url.ConsumeLastChild("regex");
        if (pattern is not null && Consume(url, "regex_no_match", "regex_options") is { } modifier)
        {
            Skip(pattern, $"{modifier.Key} has no equivalent, so only the status is checked");
            pattern = null;
        }
        return check with
        {
            Path = url.ConsumeLastChild("path")?.Value ?? "/",
            UsesTls = scopes[0].Key == "SSL_GET",
            Host = Inherit("virtualhost", [url, .. scopes])?.Value,
            Statuses =
                [.. url.Children.Where(static line => line.Key == "status_code").SelectMany(static line => line.MarkUsed().Words.Skip(1))],
            Pattern = pattern?.Value,
        };
    }

    private IPEndPoint? ReadValue(KeepalivedLine section, string key, Func<string, IPEndPoint?> parse)
    {
        if (section.ConsumeLastChild(key) is not { } line) return null;
        var value = parse(line.Value);
        if (value is null) Skip(line, "its value is not valid");
        return value;
    }

    private static IpvsForwarding ReadForwarding(KeepalivedLine? line, IpvsForwarding fallback) => line?.Value switch
    {
        null => fallback,
        "DR" => IpvsForwarding.Direct,
        "NAT" => IpvsForwarding.Nat,
        _ => IpvsForwarding.Other,
    };

    private static IPEndPoint? ParseEndPoint(KeepalivedLine line) => ParseEndPoint(line.Value, line.Words.Count > 2 ? line.Words[2] : "");

    private static IPEndPoint? ParseEndPoint(string host, string port) =>
        ImportedAddressParser.ParseUnscoped(host) is { } address
        && ushort.TryParse(port.Length == 0 ? "0" : port, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? new IPEndPoint(address, number)
            : null;

    private static KeepalivedLine? Consume(KeepalivedLine section, params string[] keys) =>
        section.Children.FindLast(line => keys.Contains(line.Key))?.MarkUsed();

    private static KeepalivedLine? Inherit(string key, params KeepalivedLine[] scopes) =>
        scopes.Select(scope => scope.ConsumeLastChild(key)).FirstOrDefault(static line => line is not null);

    private void Skip(KeepalivedLine line, string consequence)
    {
        line.IsReported = true;
        Report(ImportNoteSeverity.Decision, line, $"not imported; {consequence}");
    }

    private void Report(ImportNoteSeverity kind, KeepalivedLine line, string text) =>
        notes.Add(ImportNote.At(line.Origin, kind, $"{line.Origin.Text}: {text}"));
}
