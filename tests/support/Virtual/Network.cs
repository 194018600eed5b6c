using Membership.Links;

namespace Membership.Virtual;

/// <summary>The behaviour of the simulated network. Probabilities apply per datagram and recipient; times are in nanoseconds.</summary>
public sealed record NetworkOptions
{
    /// <summary>The base one-way latency.</summary>
    public long Latency { get; init; } = 2_000_000;

    /// <summary>The maximum random delay added to the base latency. Jitter does not reorder datagrams.</summary>
    public long Jitter { get; init; }

    public double Loss { get; init; }

    public double Duplication { get; init; }

    /// <summary>The probability that a datagram is delayed by up to <see cref="MaxReorderDelay"/> while others overtake it.</summary>
    public double Reordering { get; init; }

    public long MaxReorderDelay { get; init; }

    public double Corruption { get; init; }

    /// <summary>The probability that, for each datagram sent, an earlier recorded datagram is replayed.</summary>
    public double Replay { get; init; }

    /// <summary>The probability that a datagram to a dead daemon triggers a port-unreachable reply.</summary>
    public double Unreachable { get; init; } = 0.5;

    /// <summary>The largest datagram that the path carries, in bytes. Larger datagrams are silently dropped.</summary>
    public int PathBytes { get; init; } = 8952;
}

/// <summary>The simulated network between all nodes. It decides whether, when and how often each datagram arrives.</summary>
public sealed class Network(int nodes, int links, SeededRandom random)
{
    private const int RecordedMax = 512;

    private readonly int[] _cuts = new int[nodes * nodes * links];
    private readonly int[] _framesLost = new int[nodes];
    private readonly long[] _lastArrival = new long[nodes * nodes * links];
    private readonly List<(Datagram Datagram, int To)> _recorded = [];
    private readonly DatagramPool _pool = new();

    /// <summary>The current network behaviour. It may be changed during a run.</summary>
    public NetworkOptions Options { get; set; } = new();

    /// <summary>A temporarily reduced path MTU in bytes, above which datagrams are dropped, or 0 if the MTU is not reduced.</summary>
    public int ReducedPathBytes { get; set; }

    /// <summary>A temporary additional loss probability on all paths.</summary>
    public double ExtraLoss { get; set; }

    /// <summary>An optional filter for scenarios. It is called with each datagram and its recipient, and returns true to drop the datagram.</summary>
    public Func<Datagram, int, bool>? DropFilter { get; set; }

    public long Sent { get; private set; }

    public long Bytes { get; private set; }

    public long Lost { get; private set; }

    public long Duplicated { get; private set; }

    public long Reordered { get; private set; }

    public long Corrupted { get; private set; }

    public long Replayed { get; private set; }

    /// <summary>Blocks (+1) or unblocks (-1) one direction of one link. Blocks are counted, so each must be removed separately.</summary>
    public void Cut(int from, int to, int link, int change) => _cuts[GetPathIndex(from, to, link)] += change;

    /// <summary>Starts (+1) or stops (-1) dropping a node's data frames, while its other datagrams still arrive. Calls are counted. Has no effect on encrypted datagrams.</summary>
    public void LoseFrames(int from, int change) => _framesLost[from] += change;

    public bool IsCut(int from, int to, int link) => _cuts[GetPathIndex(from, to, link)] > 0;

    /// <summary>Returns true if all links from one node to the other are blocked.</summary>
    public bool IsCut(int from, int to)
    {
        for (var link = 0; link < links; link++)
        {
            if (!IsCut(from, to, link)) return false;
        }
        return true;
    }

    /// <summary>Removes all link blocks and temporary faults.</summary>
    public void HealAll()
    {
        Array.Clear(_cuts);
        Array.Clear(_framesLost);
        ReducedPathBytes = 0;
        ExtraLoss = 0;
    }

    /// <summary>Accepts the datagrams that a node transmits and schedules their arrival.</summary>
    internal void Send(World world, int from, LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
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
    internal void Inject(World world, int claimedSender, byte link, int to, ReadOnlySpan<byte> bytes)
    {
        var datagram = _pool.Rent(claimedSender, link, bytes);
        ScheduleArrival(world, datagram, to, world.Now + Options.Latency);
        datagram.Release();
    }

    /// <summary>Replays recorded datagrams, to their original recipient or to a random node.</summary>
    internal void ReplayRecorded(World world, int count)
    {
        for (var i = 0; i < count && _recorded.Count > 0; i++)
        {
            var (datagram, to) = _recorded[random.Next(_recorded.Count)];
            var target = random.Chance(0.25) ? random.Next(nodes) : to;
            if (target == datagram.From || IsCut(Math.Max(datagram.From, 0), target, datagram.Link)) continue;
            Replayed++;
            ScheduleArrival(world, datagram, target, world.Now + Options.Latency + random.Between(0, Options.Latency));
        }
    }

    private void Route(World world, Datagram datagram, int to)
    {
        Sent++;
        Bytes += datagram.Length;
        var path = GetPathIndex(datagram.From, to, datagram.Link);
        if (_cuts[path] > 0 || datagram.Length > Options.PathBytes || (ReducedPathBytes > 0 && datagram.Length > ReducedPathBytes) ||
            (_framesLost[datagram.From] > 0 && DatagramInspector.GetKind(datagram.Bytes) is DatagramKind.Data or DatagramKind.Fragment) || random.Chance(Options.Loss + ExtraLoss) || DropFilter?.Invoke(datagram, to) == true)
        {
            Lost++;
            return;
        }
        var at = world.Now + Options.Latency + (Options.Jitter > 0 ? random.Between(0, Options.Jitter) : 0);
        if (random.Chance(Options.Reordering))
        {
            Reordered++;
            at += random.Between(0, Options.MaxReorderDelay);
        }
        else
        {
            at = _lastArrival[path] = Math.Max(at, _lastArrival[path]);
        }
        if (random.Chance(Options.Corruption)) Corrupt(world, datagram, to, at);
        else ScheduleArrival(world, datagram, to, at);
        if (random.Chance(Options.Duplication))
        {
            Duplicated++;
            ScheduleArrival(world, datagram, to, at + random.Between(0, Options.Latency * 4));
        }
        if (Options.Replay > 0) Record(world, datagram, to);
    }

    private void Corrupt(World world, Datagram datagram, int to, long at)
    {
        Corrupted++;
        var copy = _pool.Rent(datagram.From, datagram.Link, datagram.Bytes);
        if (random.Chance(0.2)) copy.Truncate(random.Next(copy.Length) + 1);
        else copy.Buffer[random.Next(copy.Length)] ^= (byte)(1 << random.Next(8));
        ScheduleArrival(world, copy, to, at);
        copy.Release();
    }

    private void Record(World world, Datagram datagram, int to)
    {
        if (random.Chance(Options.Replay)) ReplayRecorded(world, 1);
        if (!random.Chance(0.02)) return;
        var copy = _pool.Rent(datagram.From, datagram.Link, datagram.Bytes);
        if (_recorded.Count < RecordedMax)
        {
            _recorded.Add((copy, to));
            return;
        }
        var index = random.Next(RecordedMax);
        _recorded[index].Datagram.Release();
        _recorded[index] = (copy, to);
    }

    private static void ScheduleArrival(World world, Datagram datagram, int to, long at)
    {
        datagram.AddReference();
        world.Schedule(at, ScheduledEventKind.Datagram, to, 0, 0, datagram);
    }

    private int GetPathIndex(int from, int to, int link) => (((from * nodes) + to) * links) + link;
}
