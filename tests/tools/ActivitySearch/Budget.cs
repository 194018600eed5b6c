namespace Membership.ActivitySearch;

/// <summary>The kinds of step of which a history has only a limited number.</summary>
public enum Cost
{
    View,

    /// <summary>A daemon crashes or a host loses power.</summary>
    Crash,
    DiskStall,

    /// <summary>A keeper freezes or loses its records.</summary>
    KeeperFault,

    /// <summary>A node's reports and probes begin to take time.</summary>
    Lag,

    /// <summary>A member misses the last operations of a view.</summary>
    Cut,

    /// <summary>Fencing, confirm-down or --without.</summary>
    Confirmation,
    Hold,
    HandStart,
    Departure,
    Restart,
}

/// <summary>How many steps of each <see cref="Cost"/> are left, at most 7 of each.</summary>
public readonly record struct Budget(ulong Packed)
{
    // Four bits for each cost, of which the highest stays clear and shows a borrow.
    private const ulong Borrows = 0x8888_8888_8888_8888;

    public static Budget Ample => Of(7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7);

    public int this[Cost cost] => (int)(Packed >> (4 * (int)cost)) & 7;

    /// <summary>True if a daemon can still end and a view can follow, so that the contents of a disk can matter.</summary>
    internal bool CanReadDisk =>
        Allows(Cost.View) && this[Cost.Crash] + this[Cost.Confirmation] + this[Cost.Departure] + this[Cost.Restart] > 0;

    public static Budget Of(
        int views, int crashes = 0, int stalls = 0, int keeperFaults = 0, int lags = 0, int cuts = 0, int confirmations = 0, int holds = 0,
        int handStarts = 0, int departures = 0, int restarts = 0)
    {
        int[] counts = [views, crashes, stalls, keeperFaults, lags, cuts, confirmations, holds, handStarts, departures, restarts];
        return new Budget(counts.Select(static (count, cost) => (ulong)Math.Min(count, 7) << (4 * cost)).Aggregate(static (a, b) => a | b));
    }

    public override string ToString()
    {
        var budget = this;
        return string.Join(", ", Enum.GetValues<Cost>().Where(budget.Allows).Select(cost => $"{cost} {budget[cost]}"));
    }

    internal bool Allows(Cost cost) => this[cost] > 0;

    internal Budget Add(Cost cost, int count) => new(Packed + ((ulong)count << (4 * (int)cost)));

    internal Budget Spend(Cost cost) => Allows(cost) ? new Budget(Packed - (1UL << (4 * (int)cost))) : this;

    /// <summary>Returns true if this budget has at least as much of everything.</summary>
    internal bool Covers(Budget other) => (((Packed | Borrows) - other.Packed) & Borrows) == Borrows;
}
