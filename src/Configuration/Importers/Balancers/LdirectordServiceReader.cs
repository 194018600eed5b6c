using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using Membership.Import.Routers;
using Membership.Settings;

namespace Membership.Import.Balancers;

/// <summary>Reads the virtual services of an ldirectord.cf, with ldirectord's defaults. Reports each line that it does not use.</summary>
internal sealed partial class LdirectordServiceReader(IReadOnlyList<LdirectordSetting> lines, ImportOptions options, List<ImportNote> notes)
{
    private const int DnsPort = 53;

    private readonly LdirectordSettings _settings = new(lines, options, notes);

    /// <summary>Returns the services. Stops after the first that exceeds the limit of resources.</summary>
    public List<VirtualService> Read()
    {
        List<VirtualService> services =
            [.. _settings.ListGlobals("virtual").Take(ConfigurationLimits.ResourcesMax + 1).Select(_settings.Consume).Select(ReadService)];
        _settings.ReportUnused();
        return services;
    }

    private VirtualService ReadService(LdirectordSetting section)
    {
        string? Consume(string key) => _settings.Consume(section, key)?.Value;

        var hasMark = section.Value.All(char.IsAsciiDigit);
        var endPoint = hasMark ? null : _settings.ParseEndPoints(section, section.Value).FirstOrDefault();
        var (protocol, scheduler) = (Consume("protocol") ?? (endPoint?.Port == DnsPort ? "udp" : "tcp"), Consume("scheduler") ?? "wrr");
        var checks = new LdirectordCheckReader(_settings, section, endPoint, protocol, notes);
        if (section.Children.FindLast(static line => line.Key == "netmask") is { Value: "255.255.255.255" or "128" } singleClients)
            _settings.Consume(singleClients);
        return new VirtualService(section.Origin)
        {
            Address = endPoint?.Address,
            Ports = endPoint is null ? [] : [endPoint.Port],
            FirewallMark = hasMark ? section.Value : null,
            Protocol = protocol,
            Scheduler = scheduler,
            HashesPort = scheduler is "sh" or "mh"
                && Consume("schedflags")?.Split(',').Any(static flag => flag is "sh-port" or "mh-port" or "flag-2") is true,
            PersistenceSeconds = _settings.ConsumeNumber(section, "persistent") ?? 0,
            Servers =
            [
                .. section.Children.Where(static line => line.Key == "real").SelectMany(line => ReadServers(line, section, checks))
                    .Take(BalancerTranslator.ServersMax + 1),
            ],
            Fallback = FindFallback(section, endPoint) is { } fallback ? ReadServers(fallback, section, checks: null).First() : null,
            Notify = endPoint is null ? [] : ReadFallbackCommand(section, endPoint, protocol),
            Obstacle = Consume("ops") == "yes" ? "it uses ops"
                : Consume("checktype") == "off" ? "checktype=off disables all its servers"
                : null,

            // This comes last, because the lines that are unused by now get a note in any case.
            Lines = _settings.ListConsumed(section),
        };
    }

    // There is one global fallback for each IP version.
    private LdirectordSetting? FindFallback(LdirectordSetting section, IPEndPoint? service) =>
        section.Children.FindLast(static line => line.Key == "fallback")
        ?? _settings.ListGlobals("fallback").LastOrDefault(line =>
            line.Origin.Text.StartsWith("fallback6", StringComparison.Ordinal) == (service?.AddressFamily == AddressFamily.InterNetworkV6));

    // The command gets start when the last server fails, and stop when the first one returns.
    private List<(string, ImportedCommand)> ReadFallbackCommand(LdirectordSetting section, IPEndPoint service, string protocol)
    {
        if (_settings.Consume(section, "fallbackcommand") is not { } line) return [];
        if (UcarpFile.SplitShellWords(line.Value) is [var program, ..] words && ImportRules.IsAbsoluteProgramPath(program)
            && !line.Value.Any(static letter => char.IsControl(letter) || "|&;<>$`".Contains(letter, StringComparison.Ordinal)))
        {
            ImportedCommand Call(string action) => new([.. words, action, $"{service}", protocol], ImportedAccount.Root);
            return [("available", Call("stop")), ("unavailable", Call("start"))];
        }
        _settings.Report(
            ImportNoteSeverity.Decision, line, "not imported, because it needs a shell; put it in a script file and add that to notify");
        return [];
    }

    // Returns at least one server. It has no end point if the line is malformed.
    private IEnumerable<RealServer> ReadServers(LdirectordSetting line, LdirectordSetting section, LdirectordCheckReader? checks)
    {
        var parts = ServerPattern().Match(_settings.Consume(line).Value).Groups;
        string? Find(string name) => parts[name].Success ? parts[name].Value : null;
        var forwarding = parts["method"].Value switch
        {
            "gate" or "" => IpvsForwarding.Direct,
            "masq" => IpvsForwarding.Nat,
            _ => IpvsForwarding.Other,
        };
        if (parts["rest"].Length > 0) _settings.Report(ImportNoteSeverity.Decision, line, $"{parts["rest"].Value} is not imported");
        var endPoints = _settings.ParseEndPoints(line, parts["address"].Value).DefaultIfEmpty();
        return endPoints.Select(server => new RealServer(line.Origin, server, forwarding)
        {
            Weight = double.Parse(Find("weight") ?? "1", CultureInfo.InvariantCulture),

            // The program's default is no, although its manual has yes.
            DrainsOnFailure = _settings.Consume(section, "quiescent")?.Value == "yes",
            Check = server is null ? null : checks?.Read(server, Find("request"), Find("receive")),
        });
    }

    [GeneratedRegex(
        """^(?<address>\S*)\s*(?<method>\S*)\s*(?<weight>[0-9]+)?\s*("(?<request>[^"]*)"[\s,]*"(?<receive>.*)")?\s*(?<rest>.*)""")]
    private static partial Regex ServerPattern();
}
