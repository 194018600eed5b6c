using Membership.Client.Replicas;

namespace Membership.Client;

/// <summary>The settings of one replica of a replicated state or dictionary.</summary>
public sealed record ReplicaOptions
{
    /// <summary>The highest format of commands and snapshots that this program reads. Default 1.</summary>
    /// <remarks>The state uses the lowest format among its listed replicas, and refuses a newcomer with a lower one.</remarks>
    public int Format { get; init; } = 1;

    /// <summary>The highest format to which the state may rise while this replica runs. Default <see cref="Format"/>.</summary>
    /// <remarks>Set it to the previous version's format to keep a rollback possible, and remove it in a later deployment.</remarks>
    public int? UsedFormatMax { get; init; }

    /// <summary>Whether a replica that must load a snapshot keeps its old copy meanwhile, in twice the memory. Default true.</summary>
    /// <remarks>If false, reads throw during the load, and the replica is no last resort if all others are lost meanwhile.</remarks>
    public bool KeepCopyWhileLoading { get; init; } = true;

    /// <summary>Writes wait while fewer replicas are listed. Default 1, at most 16. The highest value among the listed applies.</summary>
    public int MinimumReplicas { get; init; } = 1;

    /// <summary>
    /// How long to wait, with quorum, while all replicas with the state are absent and no parked copy is in reach, as after the loss
    /// of a host. A new generation then starts without their state. The default, null, waits for <c>mbr state reset</c>.
    /// </summary>
    public TimeSpan? AbandonAfter { get; init; }

    /// <summary>
    /// Called on the thread pool with the number of a new generation, which may lack acknowledged writes. The replica that starts the
    /// generation is notified, and so is each replica that held an earlier one.
    /// </summary>
    public Action<long>? OnStateLost { get; init; }

    /// <summary>Called with a changed status, at most four times a second. It must not block.</summary>
    public Action<ReplicaStatus>? OnStatusChanged { get; init; }

    /// <summary>This and the next give a host's log an event of its own for lost data.</summary>
    internal Action<string>? LogLoss { get; init; }

    internal Action<string>? LogNotParked { get; init; }

    internal void Validate()
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(Format, 1);
        ArgumentOutOfRangeException.ThrowIfLessThan(UsedFormatMax ?? 1, 1, nameof(UsedFormatMax));
        ArgumentOutOfRangeException.ThrowIfLessThan(MinimumReplicas, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(MinimumReplicas, ReplicaLimits.ReplicasMax);
        ArgumentOutOfRangeException.ThrowIfLessThan(AbandonAfter.GetValueOrDefault(), TimeSpan.Zero);
    }
}
