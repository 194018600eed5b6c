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
            settings.Ports.Count > 0 && settings.Ports.All(port => IsEndpoint(settings.Address, port)) && IsValid(settings.ServerCheck),
            "an address or a port is not valid");
        var servers = settings.ListServersAndFallback().ToList();
        Reader.Require(
            servers.TrueForAll(static each =>
                each is { Weight: >= 0 and <= ushort.MaxValue } && IsEndpoint(each.Address, each.Port) && IsValid(each.Check)),
            "the address, port or weight of a server is not valid");
        Reader.Require(servers.DistinctBy(static each => each.Name).Count() == servers.Count, "a server is listed twice");
        return settings;
    }

    private static bool IsValid(ServerCheckSettings? check) => IsEndpoint(check?.Address, check?.Port);

    private static bool IsEndpoint(string? address, int? port) =>
        port is null or (> 0 and <= ushort.MaxValue)
        && (address is null || (IPAddress.TryParse(address, out var parsed) && parsed.ToString() == address));
}
