namespace Membership.Tests;

/// <summary>What work allocates on the thread that does it.</summary>
internal static class Allocations
{
    public const int Rounds = 3;

    /// <summary>
    /// The bytes that the cheapest of three rounds allocated. The runtime allocates for itself now and then on the thread that works,
    /// which one round shows; what the work allocates shows in each.
    /// </summary>
    public static long Of(Action round)
    {
        var least = long.MaxValue;
        for (var i = 0; i < Rounds; i++)
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            round();
            least = Math.Min(least, GC.GetAllocatedBytesForCurrentThread() - before);
        }

        return least;
    }
}
