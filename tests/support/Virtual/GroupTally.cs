namespace Membership.Virtual;

/// <summary>Counters of process group activity in one run, summed over all nodes.</summary>
public readonly record struct GroupTally(long Changes, long Deliveries, long Synchronisations, long Cut)
{
    public GroupTally Plus(GroupTally other) =>
        new(Changes + other.Changes, Deliveries + other.Deliveries, Synchronisations + other.Synchronisations, Cut + other.Cut);
}
