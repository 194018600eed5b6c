using System.Runtime.InteropServices;

namespace Membership.Cli.Bench;

/// <summary>
/// Statistics of one benchmark reader. Counts messages, records latency and verifies that each sender's messages arrive exactly once and in
/// order.
/// </summary>
/// <param name="socket">The socket of the reader's daemon, used in error messages.</param>
/// <param name="runId">The random run id of this process.</param>
/// <param name="index">The index of the sender in this process that uses the same daemon.</param>
/// <param name="window">The measurement period.</param>
internal sealed class BenchStatistics(string socket, uint runId, ushort index, MeasurementPeriod window)
{
    private readonly Dictionary<ulong, uint> _nextExpected = [];   // The next expected sequence number, by run id and sender.
    private long _totalDelivered;
    private long _deliveredFromThisProcess;
    private bool _hasGap;

    /// <summary>Delivery latency of messages sent through this reader's daemon.</summary>
    public LatencyHistogram SenderNodeLatency { get; } = new();

    /// <summary>Delivery latency of messages sent through other daemons.</summary>
    public LatencyHistogram OtherNodesLatency { get; } = new();

    /// <summary>Delivery latency of messages sent on an idle ring.</summary>
    public LatencyHistogram IdleRingLatency { get; } = new();

    /// <summary>The number of messages delivered during the measurement period.</summary>
    public long MeasuredMessageCount { get; private set; }

    /// <summary>The number of payload bytes delivered during the measurement period.</summary>
    public long MeasuredPayloadBytes { get; private set; }

    /// <summary>A description of the first ordering error, or null if there was none.</summary>
    public string? FirstOrderError { get; private set; }

    /// <summary>The number of ordering errors.</summary>
    public long OrderErrorCount { get; private set; }

    /// <summary>The number of messages delivered to this reader so far, inside or outside the measurement period.</summary>
    public long TotalDelivered => Volatile.Read(ref _totalDelivered);

    /// <summary>The number of messages sent by this process that were delivered to this reader so far.</summary>
    public long DeliveredFromThisProcess => Volatile.Read(ref _deliveredFromThisProcess);

    /// <summary>Creates the header for a message sent through this reader's daemon.</summary>
    public BenchHeader CreateHeader(uint number, bool isAfterIdle, long sentNs) => new(runId, index, number, isAfterIdle, sentNs);

    /// <summary>Resets the order check after this reader missed messages, so that the gap is not reported as an error.</summary>
    public void ResetOrderCheck()
    {
        _hasGap = true;
        _nextExpected.Clear();
    }

    /// <summary>
    /// Records a delivered message. Returns its sequence number plus 1 if it came from this reader's own sender, otherwise 0.
    /// </summary>
    public uint RecordDelivery(in BenchHeader header, int size, long nowNs)
    {
        CheckOrder(header);
        Volatile.Write(ref _totalDelivered, _totalDelivered + 1);
        var isSelf = header.RunId == runId && header.Sender == index;
        if (header.RunId == runId)
            Volatile.Write(ref _deliveredFromThisProcess, _deliveredFromThisProcess + 1);
        if (header.IsAfterIdle)
            IdleRingLatency.Add(nowNs - header.SentNs);
        else if (window.Contains(nowNs))
        {
            MeasuredMessageCount++;
            MeasuredPayloadBytes += size;
            (isSelf ? SenderNodeLatency : OtherNodesLatency).Add(nowNs - header.SentNs);
        }
        return isSelf ? header.SequenceNumber + 1 : 0;
    }

    // A sender in another process may have started before this reader, so its first number is arbitrary. After that, no number may be
    // skipped.
    private void CheckOrder(in BenchHeader header)
    {
        ref var next =
            ref CollectionsMarshal.GetValueRefOrAddDefault(_nextExpected, ((ulong)header.RunId << 16) | header.Sender, out var isKnown);
        var expected = next;
        next = header.SequenceNumber + 1;
        if (isKnown ? header.SequenceNumber == expected : header.RunId != runId || header.SequenceNumber == 0 || _hasGap)
            return;
        OrderErrorCount++;
        FirstOrderError ??= $"{socket} delivered message {header.SequenceNumber} from sender {header.RunId:x8}.{header.Sender}, "
            + $"but message {expected} was expected";
    }
}
