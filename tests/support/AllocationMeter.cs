namespace Membership.Tests;

/// <summary>Measures the managed allocations of a piece of work on the calling thread.</summary>
internal static class AllocationMeter
{
    public const int RoundCount = 3;

    /// <summary>
    /// Runs the work three times and returns the fewest bytes that one round allocated. The runtime occasionally allocates on the working
    /// thread for its own purposes, which affects a single round. Allocations of the work itself appear in every round.
    /// </summary>
    public static long MeasureAllocatedBytes(Action round)
    {
        var fewestBytes = long.MaxValue;
        for (var i = 0; i < RoundCount; i++)
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            round();
            fewestBytes = Math.Min(fewestBytes, GC.GetAllocatedBytesForCurrentThread() - before);
        }

        return fewestBytes;
    }
}
