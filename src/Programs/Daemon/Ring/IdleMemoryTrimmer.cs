namespace Membership.Daemon.Ring;

/// <summary>Returns the garbage of startup and of past work to the operating system while the daemon allocates little.</summary>
/// <remarks>
/// The runtime collects only after many megabytes of allocations, and keeps the freed pages. A full collection pauses the ring, so it runs
/// at the ring thread's priority, and only if the heap is small and the host has an idle processor.
/// </remarks>
internal sealed class IdleMemoryTrimmer(RingHost host, TimeProvider time) : IDaemonModule
{
    private const long QuietBytesPerCheckMax = 512 * 1024;
    private const long GarbageBytesMin = 4 * 1024 * 1024;
    private const long MovableBytesMax = 16 * 1024 * 1024;
    private const int OwnRunnableThreads = 2;   // the thread that reads the load, and one that the thread pool woke with it
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(3);

    IEnumerable<Task> IDaemonModule.Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken)];

    /// <summary>Returns true if the text of /proc/loadavg shows that no other program is waiting for a processor.</summary>
    public static bool IsHostIdle(string loadAverage, int processors) =>
        loadAverage.Split(' ', '/') is [_, _, _, var field, ..] && int.TryParse(field, out var runnable)
        && runnable <= processors + OwnRunnableThreads;

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            for (var allocatedAtTrim = 0L; ;)
            {
                // All nodes fall idle together. The random delay keeps them from also pausing together.
                var allocatedBefore = GC.GetTotalAllocatedBytes();
                await Task.Delay(CheckInterval * (1 + Random.Shared.NextDouble()), time, cancellationToken);
                var allocated = GC.GetTotalAllocatedBytes();
                if (allocated - allocatedBefore > QuietBytesPerCheckMax || allocated - allocatedAtTrim < GarbageBytesMin) continue;
                if (MeasureMovableBytes() > MovableBytesMax || !IsHostIdle(ReadLoadAverage(), Environment.ProcessorCount)) continue;
                allocatedAtTrim = allocated;
                await host.InvokeAsync(
                    static _ => GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true),
                    cancellationToken);
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping.
        }
    }

    private static string ReadLoadAverage()
    {
        try
        {
            return File.ReadAllText("/proc/loadavg");
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            return "";   // a sandbox hides the load, so the host counts as busy
        }
    }

    private static long MeasureMovableBytes()
    {
        var last = GC.GetGCMemoryInfo();
        return last.HeapSizeBytes - last.GenerationInfo[^1].SizeAfterBytes;   // the last entry is the pinned object heap
    }
}
