using System.Globalization;
using System.Net;
using Membership.Import.Routers;
using Membership.Settings;

namespace Membership.Import.Balancers;

/// <summary>Reads the <c>virtual_server</c> sections of a keepalived.conf, with keepalived's defaults.</summary>
/// <param name="readNumber">Reads the number in a line, or returns the default if there is no line.</param>
internal sealed class KeepalivedServiceReader(
    IReadOnlyList<KeepalivedLine> lines,
    List<ImportNote> notes,
    Func<KeepalivedLine?, double, double> readNumber,
    KeepalivedCommandReader commands)
{
    private const int DefaultPersistenceSeconds = 360;
    private const int GroupEntriesMax = 65_535;

    private readonly KeepalivedCheckReader _checks = new(notes, readNumber, commands);

    /// <summary>Returns one service for each address. Stops after the first that exceeds the limit of resources.</summary>
    public List<VirtualService> Read() =>
        [.. lines.Where(static line => line.Key == "virtual_server").SelectMany(ReadServices).Take(ConfigurationLimits.ResourcesMax + 1)];

    private IEnumerable<VirtualService> ReadServices(KeepalivedLine section)
    {
        var service = ReadSettings(section.MarkUsed(3));
        if (section.Words is not [_, "group", var name, ..])
            return [Locate(service, section.Origin, section.Value, section.Words.ElementAtOrDefault(2) ?? "")];
        if (lines.FirstOrDefault(line => line.Key == "virtual_server_group" && line.Value == name) is not { Children.Count: > 0 } group)
            return [service with { Obstacle = "its virtual_server_group is missing or empty" }];

        service = service with { Lines = [section.Origin, group.Origin, .. service.Lines] };
        var entries = group.MarkUsed().Children
            .SelectMany(entry => ExpandRange(entry.MarkUsed().Key).Select(host => Locate(service, entry.Origin, host, entry.Value)))
            .Take(GroupEntriesMax + 1)
            .ToList();
        if (entries.Count > GroupEntriesMax)
            return [service with { Obstacle = $"its group has more than {GroupEntriesMax} pairs of an address and a port" }];

        // The entries of one address become one service.
        return entries
            .GroupBy(static each => (each.Address, each.HasAllPorts, Other: each.Address is null ? each.Origin : null))
            .Select(static same => same.First() with
            {
                Ports = [.. same.SelectMany(static each => each.Ports).Distinct()],
                Lines = same.Count() == 1
                    ? same.First().Lines
                    : [.. same.First().Lines, .. same.Skip(1).Select(static each => each.Origin)],
            });
    }

    // keepalived makes a service on port 0 persistent.
    private static VirtualService Locate(VirtualService service, ImportSourceLine origin, string host, string port) =>
        host == "fwmark" ? service with { Origin = origin, FirewallMark = port }
        : ImportedAddressParser.ParseEndPoint(host, port) is not { } endPoint ? service with { Origin = origin }
        : service with
        {
            Origin = origin,
            Address = endPoint.Address,
            Ports = [endPoint.Port],
            PersistenceSeconds =
                endPoint.Port == 0 && service.PersistenceSeconds < 1 ? DefaultPersistenceSeconds : service.PersistenceSeconds,
        };

    // The forms are 10.0.0.8/29, 10.0.0.3-10.0.1.9, and 10.0.0.3-10 or fd00::2-f, whose end replaces the last part of the address.
    private static IEnumerable<string> ExpandRange(string text)
    {
        if (text.Split('-', '/') is not [var start, var end]) return [text];
        var (first, last) = text[start.Length] == '/'
            ? ImportedAddressParser.FindNetworkEnds(text)
            : (ImportedAddressParser.ParseUnscoped(start), ImportedAddressParser.Parse(end)
                ?? ImportedAddressParser.Parse(start[..(start.AsSpan().LastIndexOfAny('.', ':') + 1)] + end));
        return first is null || last is null
            ? [text]
            : ImportedAddressParser.ExpandRange(first, last).Take(ConfigurationLimits.ResourcesMax + 1)
                .Select(static address => address.ToString()).DefaultIfEmpty(text);
    }

    private VirtualService ReadSettings(KeepalivedLine section)
    {
        var protocol = section.ConsumeLastChild("protocol")?.Value.ToLowerInvariant();
        if (protocol is null && section.Value != "fwmark")
            notes.Add(section.CreateNote(
                ImportNoteSeverity.Decision, "it names no protocol, so it is UDP, as in keepalived 2.2; check that"));
        protocol ??= "udp";
        var forwarding = ReadForwarding(section.ConsumeLastChild("lvs_method", "lb_kind"), IpvsForwarding.Nat);
        var scheduler = section.ConsumeLastChild("lvs_sched", "lb_algo")?.Value ?? "wlc";
        if (section.FindLastChild("persistence_granularity") is { Value: "255.255.255.255" or "128" } singleClients)
            singleClients.MarkUsed();
        return new VirtualService(section.Origin)
        {
            Protocol = protocol,
            IdleSeconds = ReadIdleSeconds(protocol),
            Scheduler = scheduler,
            HashesPort = scheduler is "sh" or "mh" && section.FindLastChild("sh-port", "mh-port", "flag-2")?.MarkUsed(1) is not null,
            PersistenceSeconds = section.ConsumeLastChild("persistence_timeout") is { } persistence
                ? readNumber(persistence.Value.Length == 0 ? null : persistence, DefaultPersistenceSeconds)
                : 0,
            Servers =
            [
                .. section.Children.Where(static line => line.Key == "real_server")
                    .Select(server => ReadServer(server, section, forwarding, protocol)),
            ],
            Fallback = section.FindLastChild("sorry_server") is { } sorry
                ? new RealServer(
                    sorry.Origin, ConsumeEndPoint(sorry), ReadForwarding(section.ConsumeLastChild("sorry_server_lvs_method"), forwarding))
                : null,
            Quorum = section.ConsumeLastChild("quorum") is { } quorum ? (quorum.Origin, readNumber(quorum, 1)) : null,
            Notify = ReadCommands(section, ("quorum_up", "available"), ("quorum_down", "unavailable")),
            Obstacle = section.ConsumeLastChild("ops", "persistence_engine") is { } special ? $"it uses {special.Key}" : null,

            // This comes last, because the lines that are unused by now get a note in any case.
            Lines = [.. section.ListDescendants().Where(static line => line.UsedWordCount > 0).Select(static line => line.Origin)],
        };
    }

    // The format is: lvs_timeouts [tcp SECONDS] [tcpfin SECONDS] [udp SECONDS]
    private int? ReadIdleSeconds(string protocol) =>
        KeepalivedGlobals.Find(lines, "lvs_timeouts") is { } timeouts
        && int.TryParse(
            timeouts.Words.SkipWhile(word => word != protocol).ElementAtOrDefault(1), NumberStyles.None, CultureInfo.InvariantCulture,
            out var seconds)
        && seconds > 0
            ? seconds
            : null;

    private RealServer ReadServer(KeepalivedLine server, KeepalivedLine service, IpvsForwarding forwarding, string protocol)
    {
        var endPoint = ConsumeEndPoint(server);
        KeepalivedLine? Inherit(string key) => server.ConsumeLastChild(key) ?? service.ConsumeLastChild(key);
        return new RealServer(server.Origin, endPoint, ReadForwarding(server.ConsumeLastChild("lvs_method", "lb_kind"), forwarding))
        {
            Weight = readNumber(Inherit("weight"), 1),
            DrainsOnFailure = Inherit("inhibit_on_failure") is { IsEnabled: true },
            Check = endPoint is null ? null : _checks.Read(server, service, endPoint, protocol),
            Notify = ReadCommands(server, ("notify_up", "server_up"), ("notify_down", "server_down")),
        };
    }

    private List<(string, ImportedCommand)> ReadCommands(KeepalivedLine section, params (string Key, string Event)[] events)
    {
        List<(string, ImportedCommand)> found = [];
        foreach (var (key, name) in events)
        {
            if (section.Children.Find(line => line.Key == key) is not { } script || commands.ReadNotify(script) is not { } command)
                continue;
            notes.Add(script.CreateNote(
                ImportNoteSeverity.Difference,
                "runs only on the director, after the previous script has ended, and is killed with its children after 30 s"));
            found.Add((name, command));
        }
        return found;
    }

    private IpvsForwarding ReadForwarding(KeepalivedLine? line, IpvsForwarding fallback)
    {
        if (line is { Value: not ("DR" or "NAT" or "TUN") })
            notes.Add(line.Skip(
                ImportNoteSeverity.Decision,
                "keepalived 2.2 knows only DR, NAT and TUN, in capitals, and otherwise keeps its default, NAT; check method"));
        return line?.Value switch
        {
            "DR" => IpvsForwarding.Direct,
            "NAT" => IpvsForwarding.Nat,
            "TUN" => IpvsForwarding.Other,
            _ => fallback,
        };
    }

    private static IPEndPoint? ConsumeEndPoint(KeepalivedLine line) =>
        ImportedAddressParser.ParseEndPoint(line.MarkUsed(3).Value, line.Words.ElementAtOrDefault(2) ?? "");
}
