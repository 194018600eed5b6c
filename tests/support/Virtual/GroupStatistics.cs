namespace Membership.Virtual;

/// <summary>Counters of process group activity in one run, summed over all nodes.</summary>
public readonly record struct GroupStatistics(long Changes, long Deliveries, long Synchronisations, long AbortedSynchronisations)
{
    public GroupStatistics Plus(GroupStatistics other) =>
        new(
            Changes + other.Changes, Deliveries + other.Deliveries, Synchronisations + other.Synchronisations,
            AbortedSynchronisations + other.AbortedSynchronisations);
}
