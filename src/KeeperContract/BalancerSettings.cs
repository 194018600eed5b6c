using System.Net;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Membership.KeeperContract;

/// <summary>The settings of a <c>balancer</c> resource, which both the daemon and the keeper read.</summary>
/// <param name="Address">The virtual IP, without a prefix length.</param>
/// <param name="Protocol"><c>tcp</c> or <c>udp</c>.</param>
/// <param name="Method"><c>direct</c> or <c>nat</c>.</param>
/// <param name="Scheduler"><c>hash</c>, <c>source</c> or <c>round-robin</c>.</param>
/// <param name="ServerCheck">The health check of each server that has none of its own.</param>
/// <param name="Fallback">The server that is used while no other takes new connections.</param>
/// <param name="PersistenceMs">How long a client address stays with its server, or null for no persistence.</param>
/// <param name="IdleTimeoutMs">How long direct routing remembers a silent connection.</param>
public sealed record BalancerSettings(
    string Address,
    IReadOnlyList<int> Ports,
    string Protocol,
    string Method,
    string Scheduler,
    IReadOnlyList<ServerSettings> Servers,
    ServerCheckSettings? ServerCheck = null,
    ServerSettings? Fallback = null,
    int? PersistenceMs = null,
    int IdleTimeoutMs = 900_000)
{
    public const string TypeName = "balancer";

    public bool IsNat => Method == "nat";

    public bool IsTcp => Protocol == "tcp";

    public bool IsIpv6 => Address.Contains(':', StringComparison.Ordinal);

    /// <exception cref="JsonException">The text does not have the form of these settings.</exception>
    public static BalancerSettings Parse(string text) =>
        JsonSerializer.Deserialize(text, KeeperJsonContext.Default.BalancerSettings) ?? throw new JsonException("expected an object");

    public IEnumerable<ServerSettings> ListServersAndFallback() => Fallback is null ? Servers : Servers.Append(Fallback);
}

/// <summary>One real server of a balancer.</summary>
/// <param name="Address">The server's own address. A loopback address stands for the director.</param>
/// <param name="Port">The port to which NAT translates, or null to keep the port.</param>
/// <param name="DrainsOnFailure">The server keeps its connections while its health check fails.</param>
public sealed record ServerSettings(
    string Address, int? Port = null, int Weight = 1, bool DrainsOnFailure = false, ServerCheckSettings? Check = null)
{
    /// <summary>The name by which operators and the resource table know the server.</summary>
    public string Name => Port is { } port ? new IPEndPoint(IPAddress.Parse(Address), port).ToString() : Address;
}

/// <summary>The health check of a balancer's server.</summary>
/// <param name="Health">A resource's <c>health</c> settings whose target lacks scheme, host and port. Null means no check.</param>
/// <param name="Address">The address to check, or null for the server's.</param>
/// <param name="Port">The port to check, or null for the server's.</param>
public sealed record ServerCheckSettings(
    [property: JsonConverter(typeof(JsonTextConverter))] string? Health = null, string? Address = null, int? Port = null);
