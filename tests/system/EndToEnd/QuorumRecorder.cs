using System.Diagnostics;
using Grpc.Core;
using Membership.Namespaces;
using Membership.V1;

namespace Membership.EndToEnd;

/// <summary>
/// Records every quorum state that one node reports, across daemon restarts, with timestamps from the host's monotonic clock.
/// </summary>
internal sealed class QuorumRecorder : IAsyncDisposable
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(20);

    private readonly CancellationTokenSource _stop = new();
    private readonly List<Entry> _entries = [];
    private readonly Task _reading;

    public QuorumRecorder(ClusterNode node)
    {
        Node = node;
        _reading = ReadAsync();
    }

    /// <summary>The recorded node.</summary>
    public ClusterNode Node { get; }

    /// <summary>All entries so far. Each entry is valid until the next one.</summary>
    public IReadOnlyList<Entry> Entries
    {
        get
        {
            lock (_entries) return [.. _entries];
        }
    }

    /// <summary>The current quorum state, or null while the daemon does not respond.</summary>
    public V1.Quorum? Current => Entries is [.., var last] ? last.State : null;

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _reading;
        _stop.Dispose();
    }

    private async Task ReadAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            try
            {
                using var call = Node.Api.Quorum.WatchQuorum(new WatchQuorumRequest(), cancellationToken: _stop.Token);
                while (await call.ResponseStream.MoveNext(_stop.Token))
                {
                    if (call.ResponseStream.Current.Quorum is { } state) Add(state.TNs, state);
                }
            }
            catch (Exception e) when (e is RpcException or OperationCanceledException)
            {
                // The daemon is down or still starting. Retry below.
            }

            Add(Stopwatch.GetTimestamp(), null);
            try
            {
                await Task.Delay(RetryInterval, _stop.Token);
            }
            catch (OperationCanceledException)
            {
                return;
            }
        }
    }

    private void Add(long time, V1.Quorum? state)
    {
        lock (_entries)
        {
            if (state is null && (_entries.Count == 0 || _entries[^1].State is null)) return;
            _entries.Add(new Entry(time, state));
        }
    }

    /// <summary>A quorum state and the time at which it began. A null state means that the daemon was unreachable.</summary>
    internal sealed record Entry(long Time, V1.Quorum? State);
}

/// <summary>Assertions on the recorded quorum states of all nodes.</summary>
internal static class QuorumAssert
{
    /// <summary>
    /// Asserts that two disjoint views never had quorum at the same time (invariant I29). A restarted daemon counts as a different member.
    /// </summary>
    public static void NoSplitBrain(params IReadOnlyList<QuorumRecorder> recorders)
    {
        var intervals = recorders.SelectMany(GetQuorateIntervals).OrderBy(span => span.From).ToArray();
        for (var i = 0; i < intervals.Length; i++)
        {
            for (var j = i + 1; j < intervals.Length && intervals[j].From < intervals[i].To; j++)
            {
                if (intervals[i].Members.Overlaps(intervals[j].Members)) continue;
                throw new Xunit.Sdk.XunitException(
                    $"two partitions were quorate for {(Math.Min(intervals[i].To, intervals[j].To) - intervals[j].From) / 1e6:0.0} ms: "
                    + $"{intervals[i]} and {intervals[j]}");
            }
        }
    }

    /// <summary>Returns the longest time, in milliseconds, for which two nodes reported quorum in different views.</summary>
    /// <remarks>
    /// Quorum states may overlap until a node detects that the others have left its view. Exclusive periods must not overlap (I31,
    /// <see cref="ExclusivePeriodTests"/>).
    /// </remarks>
    public static double LongestOverlapMs(params IReadOnlyList<QuorumRecorder> recorders)
    {
        var longest = 0L;
        var intervals = recorders.SelectMany(GetQuorateIntervals).ToArray();
        foreach (var one in intervals)
        {
            foreach (var other in intervals)
            {
                if (one.Ring != other.Ring) longest = Math.Max(longest, Math.Min(one.To, other.To) - Math.Max(one.From, other.From));
            }
        }

        return longest / 1e6;
    }

    private static IEnumerable<QuorateInterval> GetQuorateIntervals(QuorumRecorder recorder)
    {
        var entries = recorder.Entries;
        for (var i = 0; i < entries.Count; i++)
        {
            if (entries[i].State is not { Quorate: true, View: { } view } state) continue;
            var to = i + 1 < entries.Count ? entries[i + 1].Time : long.MaxValue;
            yield return new QuorateInterval(
                recorder.Node.Id, entries[i].Time, to, view.Id, [.. view.Members.Select(member => $"{member.Node}/{member.Boot}")],
                state.Reason);
        }
    }

    private sealed record QuorateInterval(int Node, long From, long To, string Ring, HashSet<string> Members, string Reason)
    {
        public override string ToString() => $"node {Node} in {Ring} of {string.Join(',', Members)} ({Reason}) from {From}";
    }
}
