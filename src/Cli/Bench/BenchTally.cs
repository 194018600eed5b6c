using System.Runtime.InteropServices;

namespace Membership.Cli.Bench;

/// <summary>Statistics of one benchmark reader. Counts messages, records latency and verifies that each sender's messages arrive exactly once and in order.</summary>
/// <param name="socket">The socket of the reader's daemon, used in error messages.</param>
/// <param name="run">The random run id of this process.</param>
/// <param name="index">The index of the sender in this process that uses the same daemon.</param>
/// <param name="window">The measurement period.</param>
internal sealed class BenchTally(string socket, uint run, ushort index, MeasuredWindow window)
{
    private readonly Dictionary<ulong, uint> _next = [];   // The next expected sequence number, by run id and sender.
    private long _all;
    private long _ownRun;
    private bool _hasGap;

    /// <summary>Delivery latency of messages sent through this reader's daemon.</summary>
    public LatencyHistogram Self { get; } = new();

    /// <summary>Delivery latency of messages sent through other daemons.</summary>
    public LatencyHistogram Other { get; } = new();

    /// <summary>Delivery latency of messages sent on an idle ring.</summary>
    public LatencyHistogram AfterIdle { get; } = new();

    /// <summary>The number of messages delivered during the measurement period.</summary>
    public long Delivered { get; private set; }

    /// <summary>The number of payload bytes delivered during the measurement period.</summary>
    public long Bytes { get; private set; }

    /// <summary>A description of the first ordering error, or null if there was none.</summary>
    public string? OrderError { get; private set; }

    /// <summary>The number of ordering errors.</summary>
    public long OrderErrors { get; private set; }

    /// <summary>The number of messages delivered to this reader so far, inside or outside the measurement period.</summary>
    public long All => Volatile.Read(ref _all);

    /// <summary>The number of messages sent by this process that were delivered to this reader so far.</summary>
    public long OwnRun => Volatile.Read(ref _ownRun);

    /// <summary>Creates the header for a message sent through this reader's daemon.</summary>
    public BenchStamp StampOf(uint number, bool isAfterIdle, long sentNs) => new(run, index, number, isAfterIdle, sentNs);

    /// <summary>Resets the order check after this reader missed messages, so that the gap is not reported as an error.</summary>
    public void Gap()
    {
        _hasGap = true;
        _next.Clear();
    }

    /// <summary>Records a delivered message. Returns its sequence number plus 1 if it came from this reader's own sender, otherwise 0.</summary>
    public uint Take(in BenchStamp stamp, int size, long nowNs)
    {
        CheckOrder(stamp);
        Volatile.Write(ref _all, _all + 1);
        var isSelf = stamp.Run == run && stamp.Sender == index;
        if (stamp.Run == run)
            Volatile.Write(ref _ownRun, _ownRun + 1);
        if (stamp.IsAfterIdle)
            AfterIdle.Add(nowNs - stamp.SentNs);
        else if (window.Contains(nowNs))
        {
            Delivered++;
            Bytes += size;
            (isSelf ? Self : Other).Add(nowNs - stamp.SentNs);
        }
        return isSelf ? stamp.Number + 1 : 0;
    }

    // A sender in another process may have started before this reader, so its first number is arbitrary. After that, no number may be skipped.
    private void CheckOrder(in BenchStamp stamp)
    {
        ref var next = ref CollectionsMarshal.GetValueRefOrAddDefault(_next, ((ulong)stamp.Run << 16) | stamp.Sender, out var isKnown);
        var expected = next;
        next = stamp.Number + 1;
        if (isKnown ? stamp.Number == expected : stamp.Run != run || stamp.Number == 0 || _hasGap)
            return;
        OrderErrors++;
        OrderError ??= $"{socket} delivered message {stamp.Number} from sender {stamp.Run:x8}.{stamp.Sender}, but message {expected} was expected";
    }
}
