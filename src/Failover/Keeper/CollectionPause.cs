using Membership.KeeperContract;

namespace Membership.Keeper;

/// <summary>Suspends the garbage collector during the move of a large set, which would otherwise take twice as long.</summary>
/// <remarks>The keeper's youngest generation is small, to keep its idle memory low.</remarks>
internal static class CollectionPause
{
    /// <summary>Fewer commands cause hardly a collection.</summary>
    public const int CommandsMin = 50;

    /// <summary>The runtime resumes its collections by itself when this much has been allocated.</summary>
    private const long AllowanceBytes = 32 << 20;

    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(1);

    private static int _isActive;

    /// <summary>Begins a pause, unless there is one already or the memory for it is not available.</summary>
    public static void Begin(TimeProvider time)
    {
        if (Interlocked.Exchange(ref _isActive, 1) == 0) PauseAsync(time).LogOnFailure("pausing the garbage collector");
    }

    private static async Task PauseAsync(TimeProvider time)
    {
        try
        {
            if (!GC.TryStartNoGCRegion(AllowanceBytes, lohSize: AllowanceBytes / 4, disallowFullBlockingGC: true)) return;
            await Task.Delay(Duration, time);
            GC.EndNoGCRegion();
        }
        catch (InvalidOperationException)
        {
            // The allowance ran out, which has ended the pause. The failed call has still reset the runtime for the next one.
        }
        finally
        {
            Volatile.Write(ref _isActive, 0);
        }
    }
}
