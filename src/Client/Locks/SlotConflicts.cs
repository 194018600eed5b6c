using System.Collections.Concurrent;
using Membership.V1;

namespace Membership.Client;

/// <summary>Warns that clients disagree about the size of a semaphore, once for each name in a lock session.</summary>
internal sealed class SlotConflicts
{
    /// <summary>The number of semaphores after which a session stops warning.</summary>
    private const int WarningsMax = 100;

    private readonly ConcurrentDictionary<string, bool> _reported = new();

    /// <summary>Returns the warning for a semaphore, or null if its holders and waiters agree.</summary>
    public static string? Describe(LockSnapshot semaphore) =>
        semaphore.HasSlotConflict ? Describe(semaphore.Name, semaphore.SlotCounts) : null;

    /// <summary>Passes the warning to the application, unless it has had it.</summary>
    public void Warn(LockSlotConflict conflict, MembershipClientOptions options)
    {
        if (_reported.Count >= WarningsMax || !_reported.TryAdd(conflict.Name, true)) return;
        options.RaiseWarning(Describe(conflict.Name, [(int)conflict.Slots, (int)conflict.OtherSlots]));
    }

    private static string Describe(string name, int[] counts) =>
        $"Semaphore {name} is requested with {string.Join(" and ", counts.Order())} slots, so up to {counts.Max()} clients can hold it. "
        + "Use the same slot count in all clients.";
}
