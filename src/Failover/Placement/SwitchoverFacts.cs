using Membership.Quorum;

namespace Membership.Failover;

/// <summary>How well an in-sync copy could take over, from best to worst.</summary>
public enum TakeoverReadiness
{
    Ready,

    /// <summary>The primary has a replication slot that cannot follow it.</summary>
    LeavesSlots,

    /// <summary>A replication slot that follows the primary has not reached the copy yet.</summary>
    AwaitsSlots,

    /// <summary>Writes would wait for the copy's replay, or the copy does not answer or cannot write.</summary>
    Lagging,
}

/// <summary>What a copy reports for the choice and the timing of a switchover.</summary>
/// <param name="IsLagging">See <see cref="CopyObservation.IsLagging"/>.</param>
/// <param name="NeedsPreparation">See <see cref="CopyObservation.NeedsPreparation"/>.</param>
/// <param name="Slots">See <see cref="CopyObservation.Slots"/>.</param>
public sealed record SwitchoverFacts(bool IsLagging, bool NeedsPreparation, IReadOnlyList<CopySlot> Slots)
{
    /// <summary>The facts of a copy that has nothing to report. They are not serialized.</summary>
    public static SwitchoverFacts None { get; } = new(IsLagging: false, NeedsPreparation: false, []);

    public bool Equals(SwitchoverFacts? other) =>
        other is not null && (IsLagging, NeedsPreparation) == (other.IsLagging, other.NeedsPreparation) && Slots.SequenceEqual(other.Slots);

    public override int GetHashCode() => Slots.Count;

    internal void Write(StateWriter writer)
    {
        writer.WriteBoolean(IsLagging);
        writer.WriteBoolean(NeedsPreparation);
        writer.WriteUInt16((ushort)Slots.Count);
        foreach (var slot in Slots)
        {
            writer.WriteString(slot.Name);
            writer.WriteBoolean(slot.FollowsPrimary);
        }
    }

    internal static SwitchoverFacts Read(ref StateReader reader)
    {
        var (isLagging, needsPreparation) = (reader.ReadBoolean(), reader.ReadBoolean());
        var slots = new CopySlot[reader.ReadCount(sizeof(ushort))];
        for (var i = 0; i < slots.Length; i++) slots[i] = new CopySlot(reader.ReadString(), reader.ReadBoolean());
        return new SwitchoverFacts(isLagging, needsPreparation, slots);
    }
}
