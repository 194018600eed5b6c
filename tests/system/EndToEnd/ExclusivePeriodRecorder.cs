using System.Diagnostics;
using System.Globalization;
using Grpc.Core;
using Membership.Invariants;
using Membership.Links;
using Membership.Namespaces;
using Membership.V1;
using View = Membership.Totem.View;
using ViewMember = Membership.Totem.ViewMember;

namespace Membership.EndToEnd;

/// <summary>
/// Polls one node for its exclusive period, in which no other partition may act, as a failover script would. A frozen daemon responds when
/// it resumes.
/// </summary>
internal sealed class ExclusivePeriodRecorder : IAsyncDisposable
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(5);

    private readonly CancellationTokenSource _stop = new();
    private readonly List<Sample> _samples = [];
    private readonly Task _pollingTask;

    public ExclusivePeriodRecorder(ClusterNode node)
    {
        Node = node;
        _pollingTask = ReadAsync();
    }

    /// <summary>The node that is polled.</summary>
    public ClusterNode Node { get; }

    /// <summary>All responses so far.</summary>
    public IReadOnlyList<Sample> Samples
    {
        get
        {
            lock (_samples) return [.. _samples];
        }
    }

    /// <summary>
    /// Returns true if the latest response shows a quorate view of exactly these nodes, with an exclusive period that includes the current
    /// time.
    /// </summary>
    public bool IsExclusive(params int[] members) =>
        Samples is [.., var last] && last.QuorumState is { Quorate: true, View: { } view } verdict
        && view.Members.Select(member => (int)member.Node).SequenceEqual(members)
        && Stopwatch.GetTimestamp() is var now && now >= verdict.ExclusiveFromNs && now <= verdict.QuorateUntilNs;

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _pollingTask;
        _stop.Dispose();
    }

    /// <summary>
    /// Checks all responses against invariant I31 and returns the checker. Times are comparable because all daemons share this host's
    /// clock.
    /// </summary>
    public static HistoryChecker CheckNoOverlap(params IReadOnlyList<ExclusivePeriodRecorder> recorders)
    {
        var checker = new HistoryChecker(new HistoryOptions { AllIncarnationsObserved = false });
        var samples = recorders.SelectMany(
            recorder => recorder.Samples.Select(sample => (Node: recorder.Node.Id, sample.At, sample.QuorumState)));
        foreach (var (node, at, verdict) in samples.Where(sample => sample.QuorumState.QuorateUntilNs != 0).OrderBy(sample => sample.At))
        {
            var view = ConvertView(verdict.View);
            var self = view.Members.Single(member => member.Node.Value == node);
            checker.RecordExclusiveInterval(checker.IndexOf(self), at, view, verdict.ExclusiveFromNs, verdict.QuorateUntilNs);
        }

        return checker;
    }

    private static View ConvertView(V1.View view) => new(
        JsonHistoryReader.ParseViewId(view.Id),
        [
            .. view.Members.Select(member =>
                new ViewMember(
                    new NodeId((ushort)member.Node), ulong.Parse(member.Boot, NumberStyles.HexNumber, CultureInfo.InvariantCulture))),
        ], null, [], []);

    private async Task ReadAsync()
    {
        try
        {
            while (true)
            {
                try
                {
                    var response = await Node.Api.Quorum.GetQuorumAsync(
                        new GetQuorumRequest(), deadline: DateTime.UtcNow + CallTimeout, cancellationToken: _stop.Token);
                    lock (_samples) _samples.Add(new Sample(Stopwatch.GetTimestamp(), response.Quorum));
                }
                catch (RpcException e) when (e.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded)
                {
                    // The daemon is down or still starting. Keep polling.
                }

                await Task.Delay(PollInterval, _stop.Token);
            }
        }
        catch (Exception e)
            when (_stop.IsCancellationRequested && e is OperationCanceledException or RpcException { StatusCode: StatusCode.Cancelled })
        {
            // The test has stopped the recording.
        }
    }

    /// <summary>A quorum state and the time at which it was received.</summary>
    internal sealed record Sample(long At, V1.Quorum QuorumState);
}
