using System.Net;
using System.Text.Json.Serialization;

namespace Membership.ResourceTypes;

/// <summary>The settings of a <c>balancer</c> resource.</summary>
/// <param name="Address">The virtual IP, without a prefix length.</param>
/// <param name="Protocol"><c>tcp</c> or <c>udp</c>.</param>
/// <param name="Method"><c>direct</c> or <c>nat</c>.</param>
/// <param name="Scheduler"><c>hash</c>, <c>source</c> or <c>round-robin</c>.</param>
/// <param name="ServerCheck">The health check of each server that has none of its own.</param>
/// <param name="Fallback">The server that is used while no other takes new connections.</param>
/// <param name="PersistenceMs">How long a client address stays with its server, or null for no persistence.</param>
/// <param name="ConfiguredIdleTimeoutMs">How long direct routing remembers a silent connection.</param>
public sealed record BalancerSettings(
    string Address,
    IReadOnlyList<int> Ports,
    string Protocol,
    string Method,
    string Scheduler,
    [property: JsonPropertyOrder(1)] IReadOnlyList<ServerSettings> Servers,
    int? PersistenceMs = null,
    [property: JsonPropertyName("idle_timeout_ms")] int? ConfiguredIdleTimeoutMs = null,
    ServerCheckSettings? ServerCheck = null,
    [property: JsonPropertyOrder(2)] ServerSettings? Fallback = null)
{
    public const int DefaultIdleTimeoutMs = 900_000;

    [JsonIgnore]
    public int IdleTimeoutMs => ConfiguredIdleTimeoutMs ?? DefaultIdleTimeoutMs;

    [JsonIgnore]
    public bool IsNat => Method == "nat";

    [JsonIgnore]
    public bool IsTcp => Protocol == "tcp";

    [JsonIgnore]
    public bool IsIpv6 => Address.Contains(':', StringComparison.Ordinal);

    public IEnumerable<ServerSettings> ListServersAndFallback() => Fallback is null ? Servers : Servers.Append(Fallback);
}

/// <summary>One real server of a balancer.</summary>
/// <param name="Address">The server's own address. A loopback address stands for the director.</param>
/// <param name="Port">The port to which NAT translates, or null to keep the port.</param>
/// <param name="DrainsOnFailure">The server keeps its connections while its health check fails.</param>
public sealed record ServerSettings(
    string Address,
    int? Port = null,
    [property: JsonPropertyName("weight")] int? ConfiguredWeight = null,
    bool DrainsOnFailure = false,
    ServerCheckSettings? Check = null)
{
    [JsonIgnore]
    public int Weight => ConfiguredWeight ?? 1;

    /// <summary>The name by which operators and the resource table know the server.</summary>
    [JsonIgnore]
    public string Name => Port is { } port ? new IPEndPoint(IPAddress.Parse(Address), port).ToString() : Address;
}

/// <summary>The health check of a balancer's server.</summary>
/// <param name="Health">A resource's <c>health</c> settings whose target lacks scheme, host and port. Null means no check.</param>
/// <param name="Address">The address to check, or null for the server's.</param>
/// <param name="Port">The port to check, or null for the server's.</param>
public sealed record ServerCheckSettings(HealthSettings? Health = null, string? Address = null, int? Port = null);
