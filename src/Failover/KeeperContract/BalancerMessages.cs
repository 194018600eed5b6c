using System.Text.Json.Serialization;

namespace Membership.KeeperContract;

/// <summary>One balancer in <see cref="KeeperCommand.SetBalancers"/>.</summary>
/// <param name="StartNumber">The latest run of the balancer that the daemon knew when it read <paramref name="Servers"/>.</param>
/// <param name="Addresses">The <c>ip</c> resources of its group. While the keeper holds one, it reserves the balancer's ports.</param>
/// <param name="Servers">The servers about which the cluster has recorded anything.</param>
/// <param name="IsStopped">The balancer is not meant to run on any node.</param>
/// <param name="RunsElsewhere">It is running on another node, which has therefore announced the address.</param>
public sealed record BalancerDefinition(
    string Name,
    [property: JsonPropertyName("hold")] ulong StartNumber,
    [property: JsonConverter(typeof(JsonTextConverter))] string Settings,
    IReadOnlyList<string> Addresses,
    IReadOnlyList<ServerCondition> Servers,
    bool IsStopped = false,
    bool RunsElsewhere = false);

/// <summary>The operator's settings for one server of a balancer, and its health.</summary>
/// <param name="Weight">The operator's weight, or null for the configured one.</param>
/// <param name="Failure">Why the server fails its health check. Empty if it passes, and null if it has not been checked yet.</param>
/// <param name="Connections">The number of open connections. Only the keeper sets it.</param>
public sealed record ServerCondition(
    string Name, bool IsDrained = false, bool IsDisabled = false, ushort? Weight = null, string? Failure = null, uint Connections = 0);
