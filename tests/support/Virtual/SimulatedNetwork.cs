using Membership.Links;

namespace Membership.Virtual;

/// <summary>The behaviour of the simulated network. Probabilities apply per datagram and recipient; times are in nanoseconds.</summary>
public sealed record NetworkOptions
{
    /// <summary>The base one-way latency.</summary>
    public long Latency { get; init; } = 2_000_000;

    /// <summary>The maximum random delay added to the base latency. Jitter does not reorder datagrams.</summary>
    public long Jitter { get; init; }

    public double LossProbability { get; init; }

    public double DuplicationProbability { get; init; }

    /// <summary>The probability that a datagram is delayed by up to <see cref="MaxReorderDelay"/> while others overtake it.</summary>
    public double ReorderProbability { get; init; }

    public long MaxReorderDelay { get; init; }

    public double CorruptionProbability { get; init; }

    /// <summary>The probability that, for each datagram sent, an earlier recorded datagram is replayed.</summary>
    public double ReplayProbability { get; init; }

    /// <summary>The probability that a datagram to a dead daemon triggers a port-unreachable reply.</summary>
    public double PortUnreachableProbability { get; init; } = 0.5;

    /// <summary>The largest datagram that the path carries, in bytes. Larger datagrams are silently dropped.</summary>
    public int PathMtuBytes { get; init; } = 8952;
}

/// <summary>The simulated network between all nodes. It decides whether, when and how often each datagram arrives.</summary>
public sealed class SimulatedNetwork(int nodes, int links, SeededRandom random)
{
    private const int MaxRecordedDatagrams = 512;

    private readonly int[] _linkBlockCounts = new int[nodes * nodes * links];
    private readonly int[] _frameLossFaultCounts = new int[nodes];
    private readonly long[] _queueDelays = new long[nodes * nodes];
    private readonly long[] _lastArrivalTimes = new long[nodes * nodes * links];
    private readonly List<(SimulatedDatagram Datagram, int To)> _recordedDatagrams = [];
    private readonly DatagramPool _pool = new();

    /// <summary>The current network behaviour. It may be changed during a run.</summary>
    public NetworkOptions Options { get; set; } = new();

    /// <summary>A temporarily reduced path MTU in bytes, above which datagrams are dropped, or 0 if the MTU is not reduced.</summary>
    public int ReducedPathMtuBytes { get; set; }

    /// <summary>A temporary additional loss probability on all paths.</summary>
    public double ExtraLossProbability { get; set; }

    /// <summary>
    /// An optional filter for scenarios. It is called with each datagram and its recipient, and returns true to drop the datagram.
    /// </summary>
    public Func<SimulatedDatagram, int, bool>? DropFilter { get; set; }

    public long SentDatagramCount { get; private set; }

    public long SentByteCount { get; private set; }

    public long LostDatagramCount { get; private set; }

    public long DuplicatedDatagramCount { get; private set; }

    public long ReorderedDatagramCount { get; private set; }

    public long CorruptedDatagramCount { get; private set; }

    public long ReplayedDatagramCount { get; private set; }

    /// <summary>Blocks (+1) or unblocks (-1) one direction of one link. Blocks are counted, so each must be removed separately.</summary>
    public void ChangeLinkBlockCount(int from, int to, int link, int change) => _linkBlockCounts[GetPathIndex(from, to, link)] += change;

    /// <summary>
    /// Starts (+1) or stops (-1) dropping a node's data frames, while its other datagrams still arrive. Calls are counted. Has no effect on
    /// encrypted datagrams.
    /// </summary>
    public void ChangeFrameLossFaultCount(int from, int change) => _frameLossFaultCounts[from] += change;

    /// <summary>Adds to, or subtracts from, the time in nanoseconds that datagrams from one node to another wait in a queue.</summary>
    public void ChangeQueueDelay(int from, int to, long change) => _queueDelays[(from * nodes) + to] += change;

    public bool IsBlocked(int from, int to, int link) => _linkBlockCounts[GetPathIndex(from, to, link)] > 0;

    /// <summary>Returns true if all links from one node to the other are blocked.</summary>
    public bool IsBlocked(int from, int to)
    {
        for (var link = 0; link < links; link++)
        {
            if (!IsBlocked(from, to, link)) return false;
        }
        return true;
    }

    /// <summary>Removes all link blocks and temporary faults.</summary>
    public void HealAll()
    {
        Array.Clear(_linkBlockCounts);
        Array.Clear(_frameLossFaultCounts);
        Array.Clear(_queueDelays);
        ReducedPathMtuBytes = 0;
        ExtraLossProbability = 0;
    }

    /// <summary>Accepts the datagrams that a node transmits and schedules their arrival.</summary>
    internal void Send(SimulatedCluster world, int from, LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        for (var start = 0; start < datagrams.Length; start += segmentBytes)
        {
            var datagram = _pool.Rent(from, link.Index, datagrams.Slice(start, Math.Min(segmentBytes, datagrams.Length - start)));
            foreach (var to in targets)
            {
                if (to != from) Route(world, datagram, to);
            }
            datagram.Release();
        }
    }

    /// <summary>Injects a datagram that no node has transmitted.</summary>
    internal void Inject(SimulatedCluster world, int claimedSender, byte link, int to, ReadOnlySpan<byte> bytes)
    {
        var datagram = _pool.Rent(claimedSender, link, bytes);
        ScheduleArrival(world, datagram, to, world.Now + Options.Latency);
        datagram.Release();
    }

    /// <summary>Replays recorded datagrams, to their original recipient or to a random node.</summary>
    internal void ReplayRecorded(SimulatedCluster world, int count)
    {
        for (var i = 0; i < count && _recordedDatagrams.Count > 0; i++)
        {
            var (datagram, to) = _recordedDatagrams[random.Next(_recordedDatagrams.Count)];
            var target = random.Chance(0.25) ? random.Next(nodes) : to;
            if (target == datagram.SenderIndex || IsBlocked(Math.Max(datagram.SenderIndex, 0), target, datagram.Link)) continue;
            ReplayedDatagramCount++;
            ScheduleArrival(world, datagram, target, world.Now + Options.Latency + random.Between(0, Options.Latency));
        }
    }

    private void Route(SimulatedCluster world, SimulatedDatagram datagram, int to)
    {
        SentDatagramCount++;
        SentByteCount += datagram.Length;
        var path = GetPathIndex(datagram.SenderIndex, to, datagram.Link);
        if (_linkBlockCounts[path] > 0 || datagram.Length > Options.PathMtuBytes ||
            (ReducedPathMtuBytes > 0 && datagram.Length > ReducedPathMtuBytes) ||
            (_frameLossFaultCounts[datagram.SenderIndex] > 0
                && DatagramInspector.GetKind(datagram.Bytes) is DatagramKind.Data or DatagramKind.Fragment) ||
            random.Chance(Options.LossProbability + ExtraLossProbability) || DropFilter?.Invoke(datagram, to) == true)
        {
            LostDatagramCount++;
            return;
        }
        var at = world.Now + Options.Latency + _queueDelays[(datagram.SenderIndex * nodes) + to]
            + (Options.Jitter > 0 ? random.Between(0, Options.Jitter) : 0);
        if (random.Chance(Options.ReorderProbability))
        {
            ReorderedDatagramCount++;
            at += random.Between(0, Options.MaxReorderDelay);
        }
        else
        {
            at = _lastArrivalTimes[path] = Math.Max(at, _lastArrivalTimes[path]);
        }
        if (random.Chance(Options.CorruptionProbability)) Corrupt(world, datagram, to, at);
        else ScheduleArrival(world, datagram, to, at);
        if (random.Chance(Options.DuplicationProbability))
        {
            DuplicatedDatagramCount++;
            ScheduleArrival(world, datagram, to, at + random.Between(0, Options.Latency * 4));
        }
        if (Options.ReplayProbability > 0) RecordForReplay(world, datagram, to);
    }

    private void Corrupt(SimulatedCluster world, SimulatedDatagram datagram, int to, long at)
    {
        CorruptedDatagramCount++;
        var copy = _pool.Rent(datagram.SenderIndex, datagram.Link, datagram.Bytes);
        if (random.Chance(0.2)) copy.Truncate(random.Next(copy.Length) + 1);
        else copy.Buffer[random.Next(copy.Length)] ^= (byte)(1 << random.Next(8));
        ScheduleArrival(world, copy, to, at);
        copy.Release();
    }

    private void RecordForReplay(SimulatedCluster world, SimulatedDatagram datagram, int to)
    {
        if (random.Chance(Options.ReplayProbability)) ReplayRecorded(world, 1);
        if (!random.Chance(0.02)) return;
        var copy = _pool.Rent(datagram.SenderIndex, datagram.Link, datagram.Bytes);
        if (_recordedDatagrams.Count < MaxRecordedDatagrams)
        {
            _recordedDatagrams.Add((copy, to));
            return;
        }
        var index = random.Next(MaxRecordedDatagrams);
        _recordedDatagrams[index].Datagram.Release();
        _recordedDatagrams[index] = (copy, to);
    }

    private static void ScheduleArrival(SimulatedCluster world, SimulatedDatagram datagram, int to, long at)
    {
        datagram.AddReference();
        world.Schedule(at, ScheduledEventKind.Datagram, to, 0, 0, datagram);
    }

    private int GetPathIndex(int from, int to, int link) => (((from * nodes) + to) * links) + link;
}
