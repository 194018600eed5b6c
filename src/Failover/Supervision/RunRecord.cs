using System.Text.Json.Serialization;
using Membership.KeeperContract;

namespace Membership.Supervision;

/// <summary>The persisted state of a run. The names of the properties are part of the state file's format.</summary>
/// <param name="StartNumber">The number of the run.</param>
/// <param name="Exclusive">Whether the resource must never run on two nodes at once. Null counts as true.</param>
public record RunRecord(string Name, [property: JsonPropertyName("hold")] ulong StartNumber,
    string Type, string Settings, long StopTimeoutMs, RunState State, bool? Exclusive)
{
    /// <summary>Failed health checks are only reported, because an operator has put the resource on hold.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("in_maintenance")]
    public bool IsOnHold { get; init; }

    /// <summary>The action when the lease expires; null if the run is killed then.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public LeaseExpiryPolicy? ExpiryPolicy { get; init; }

    /// <inheritdoc cref="RunStatus.ExternalStopLimitMs"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public uint ExternalStopLimitMs { get; init; }

    /// <summary>The claims have not been accepted yet, so nothing has been started or adopted.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool AwaitsClaims { get; init; }

    /// <summary>The disk has not been found unused yet, so nothing has been started or adopted.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool AwaitsIdleDisk { get; init; }

    /// <summary>The name and number that the resource's processes and files carry, if it has been renamed since its start.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public RunIdentity? StartedAs { get; init; }
}

/// <summary>The name of a resource and the number of one of its runs.</summary>
public sealed record RunIdentity(string Name, [property: JsonPropertyName("hold")] ulong StartNumber);

/// <summary>The state to save for the next keeper.</summary>
/// <param name="ExpiryCount">The count of the oldest lease that a run relies on. Under any other count, the runs have lost it.</param>
public sealed record SavedState(long ExpiryCount, IReadOnlyList<(Run Run, RunRecord Record)> Runs);
