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
/// <param name="PortRanges">The ports that are balanced besides <paramref name="Ports"/>.</param>
/// <param name="SourceNat">The networks of the clients whose address is translated. Empty means all clients, and null none.</param>
/// <param name="LocalClients">Direct routing also balances the connections that programs on the director open.</param>
/// <param name="MinServers">With fewer servers for new connections, none of them is used.</param>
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
    [property: JsonPropertyOrder(2)] ServerSettings? Fallback = null,
    IReadOnlyList<PortRange>? PortRanges = null,
    IReadOnlyList<string>? SourceNat = null,
    bool LocalClients = false,
    int? MinServers = null,
    BalancerNotifications? Notify = null)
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

    /// <summary>The port of a server that has none of its own, for its health check.</summary>
    [JsonIgnore]
    public int FirstPort => ListPorts().First().First;

    public IEnumerable<ServerSettings> ListServersAndFallback() => Fallback is null ? Servers : Servers.Append(Fallback);

    /// <summary>Returns the single ports, followed by the ranges.</summary>
    public IEnumerable<PortRange> ListPorts() => Ports.Select(static port => new PortRange(port, port)).Concat(PortRanges ?? []);
}

/// <summary>Consecutive ports, including both ends.</summary>
public sealed record PortRange(int First, int Last)
{
    public bool Overlaps(PortRange other) => First <= other.Last && other.First <= Last;

    public override string ToString() => First == Last ? $"{First}" : $"{First}-{Last}";
}

/// <summary>The commands that the director runs when a server or the whole service changes its state.</summary>
/// <param name="User">The account of the commands. If it is null for a server, that of the balancer's commands applies.</param>
public sealed record BalancerNotifications(
    IReadOnlyList<string>? ServerUp = null,
    IReadOnlyList<string>? ServerDown = null,
    IReadOnlyList<string>? Available = null,
    IReadOnlyList<string>? Unavailable = null,
    string? User = null,
    string? Group = null);

/// <summary>One real server of a balancer.</summary>
/// <param name="Address">The server's own address. A loopback address stands for the director.</param>
/// <param name="Port">The port to which NAT translates, or null to keep the port.</param>
/// <param name="DrainsOnFailure">The server keeps its connections while its health check fails.</param>
/// <param name="Notify">Commands that replace those of the balancer for this server.</param>
public sealed record ServerSettings(
    string Address,
    int? Port = null,
    [property: JsonPropertyName("weight")] int? ConfiguredWeight = null,
    bool DrainsOnFailure = false,
    ServerCheckSettings? Check = null,
    BalancerNotifications? Notify = null)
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
/// <param name="Dns">A query that replaces the TCP check in <paramref name="Health"/>.</param>
/// <param name="SmtpName">The name for an SMTP greeting that follows the TCP check. Empty means the node's host name.</param>
public sealed record ServerCheckSettings(
    HealthSettings? Health = null, string? Address = null, int? Port = null, DnsQuestion? Dns = null, string? SmtpName = null);
