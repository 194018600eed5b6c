using System.Net;

namespace Membership.Keeper.Balancing;

/// <summary>Checks the settings of a balancer before any of their text becomes part of an nft script.</summary>
internal static class BalancerSettingsValidator
{
    private static readonly SettingsReader Reader = new(ResourceDescriptor.For<BalancerSettings>().Name);

    /// <exception cref="ResourceException">The name or the settings are invalid.</exception>
    public static BalancerSettings Parse(string name, string text)
    {
        var settings = Reader.Read<BalancerSettings>(text);
        Reader.Require(name.All(static each => char.IsAsciiLetterOrDigit(each) || each is '-' or '_' or '.'), "the name is not valid");
        Reader.Require(
            settings is { Protocol: "tcp" or "udp", Method: "direct" or "nat", Scheduler: "hash" or "source" or "round-robin" },
            "unknown protocol, method or scheduler");
        Reader.Require(settings is { PersistenceMs: null or > 0, IdleTimeoutMs: > 0 }, "times must be positive");
        Reader.Require(
            IsEndpoint(settings.Address, port: null) && IsValid(settings.ServerCheck) && settings.PortRanges?.Contains(null) != true
            && settings.ListPorts().Any() && settings.ListPorts().All(static each => each is { First: > 0, Last: <= ushort.MaxValue }),
            "an address or a port is not valid");
        Reader.Require(
            settings.SourceNat?.All(static each => IPNetwork.TryParse(each, out var network) && network.ToString() == each) != false,
            "a network for source NAT is not valid");
        var servers = settings.ListServersAndFallback().ToList();
        Reader.Require(
            servers.TrueForAll(static each =>
                each is { Weight: >= 0 and <= ushort.MaxValue } && IsEndpoint(each.Address, each.Port) && IsValid(each.Check)),
            "the address, port or weight of a server is not valid");
        Reader.Require(servers.DistinctBy(static each => each.Name).Count() == servers.Count, "a server is listed twice");
        Reader.Require(IsValid(settings.Notify) && servers.TrueForAll(static each => IsValid(each.Notify)), "a command is not valid");
        return settings;
    }

    private static bool IsValid(ServerCheckSettings? check) =>
        IsEndpoint(check?.Address, check?.Port)
        && (check?.SmtpName is null or "" || DnsQuestion.SplitLabels(check.SmtpName) is not null)
        && (check?.Dns is not { } question
            || (DnsQuestion.SplitLabels(question.Name) is not null && DnsQuestion.RecordTypes.ContainsKey(question.Record)
                && (question.Expect is null || IPAddress.TryParse(question.Expect, out _))));

    private static bool IsValid(BalancerNotifications? notify) =>
        notify is null
        || Array.TrueForAll(
            [notify.ServerUp, notify.ServerDown, notify.Available, notify.Unavailable], static each => each is null or [['/', ..], ..]);

    private static bool IsEndpoint(string? address, int? port) =>
        port is null or (> 0 and <= ushort.MaxValue)
        && (address is null || (IPAddress.TryParse(address, out var parsed) && parsed.ToString() == address));
}
