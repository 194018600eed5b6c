namespace Membership.Fuzz.Engine;

/// <summary>Runs single inputs against a fuzz target, and detects exceptions and allocations above the target's memory bound.</summary>
internal sealed class InputRunner(FuzzTarget target)
{
    private const int MaxShrinkAttempts = 4000;

    /// <summary>The largest allocation by a single execution, in bytes.</summary>
    public long PeakAllocatedBytes { get; private set; }

    /// <summary>
    /// Runs an input to trigger one-time initialization. Failures are ignored here, because they recur when the input is run again.
    /// </summary>
    public void WarmUp(byte[] input)
    {
        target.Reset();
        _ = Run(input, out _);
        _ = Run(input, out _);
        PeakAllocatedBytes = 0;
        target.Reset();
    }

    /// <summary>Runs one input. Returns the kind and description of the failure, or null if the input passed.</summary>
    public (string Kind, string Text)? Run(ReadOnlySpan<byte> input, out int outcome)
    {
        outcome = 0;
        try
        {
            target.PrepareExecution();
            var allocated = MeasureAllocation(input, out outcome);
            if (allocated <= target.GetAllocationLimit(input.Length) || target.IsStateful) return CheckAllocation(allocated, input);

            // The first run of a code path loads types and strings. Only memory that is allocated again on a rerun is attributed to the
            // parser.
            allocated = Math.Min(MeasureAllocation(input, out outcome), MeasureAllocation(input, out outcome));
            return CheckAllocation(allocated, input);
        }
        catch (Exception crash)
        {
            return ("crash", $"{crash.GetType().Name}: {crash.Message} {FindSourceLocation(crash)}");
        }
    }

    /// <summary>Minimizes a failing input: returns a shorter one that causes the same kind of failure.</summary>
    public byte[] Shrink(ReadOnlySpan<byte> input)
    {
        var best = input.ToArray();
        if (Run(best, out _) is not { } originalFailure) return best;
        var tries = 0;
        for (var size = best.Length / 2; size > 0 && tries < MaxShrinkAttempts; size /= 2)
        {
            for (var at = 0; at + size <= best.Length && tries < MaxShrinkAttempts;)
            {
                tries++;
                byte[] shorter = [.. best.AsSpan(0, at), .. best.AsSpan(at + size)];
                if (Run(shorter, out _) is { } failure && failure.Kind == originalFailure.Kind) best = shorter;
                else at += size;
            }
        }

        return best;
    }

    private long MeasureAllocation(ReadOnlySpan<byte> input, out int outcome)
    {
        var before = GC.GetAllocatedBytesForCurrentThread();
        outcome = target.Run(input);
        return GC.GetAllocatedBytesForCurrentThread() - before;
    }

    private (string, string)? CheckAllocation(long allocated, ReadOnlySpan<byte> input)
    {
        PeakAllocatedBytes = Math.Max(PeakAllocatedBytes, allocated);
        var limit = target.GetAllocationLimit(input.Length);
        return allocated <= limit ? null : ("allocation", "the parser exceeded its memory bound");
    }

    private static string FindSourceLocation(Exception crash)
    {
        var frame = crash.StackTrace?.Split('\n').FirstOrDefault(line => line.Contains("Membership.", StringComparison.Ordinal)) ?? "";
        var end = frame.IndexOf(" in ", StringComparison.Ordinal);
        return (end < 0 ? frame : frame[..end]).Trim();
    }
}
