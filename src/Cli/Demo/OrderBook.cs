namespace Membership.Cli.Demo;

/// <summary>Compares the deliveries of several nodes message by message to verify that they all see the same total order.</summary>
/// <remarks>
/// Nodes in different partitions have different histories, so messages are compared within the view in which they were delivered.
/// Two nodes that share a view must deliver the same messages in it. Two nodes that move from one view to the same next view must have delivered the same set in the first.
/// If a node's stream starts in the middle of a view, its position is determined by its first message that another node also delivered.
/// This class is not thread-safe.
/// </remarks>
internal sealed class OrderBook
{
    /// <summary>The maximum number of one node's deliveries that are buffered until the other nodes catch up.</summary>
    private const int WaitingMax = 100_000;

    /// <summary>The maximum number of differences whose description is kept. Further differences are only counted.</summary>
    private const int DifferencesMax = 20;

    private readonly Dictionary<string, OrderLedger> _ledgers = [];
    private readonly SortedDictionary<int, Reader> _readers = [];
    private readonly List<string> _differences = [];
    private long _confirmedInClosedViews;

    /// <summary>Descriptions of the differences between the nodes' deliveries. Empty while all nodes agree.</summary>
    public IReadOnlyList<string> Differences => _differences;

    /// <summary>The total number of differences, including those whose description was not kept.</summary>
    public long DifferenceCount { get; private set; }

    /// <summary>The number of messages delivered by at least two nodes, summed over all views.</summary>
    public long Confirmed => _confirmedInClosedViews + _ledgers.Values.Sum(ledger => ledger.Confirmed);

    /// <summary>Starts tracking a node's stream, which can begin anywhere in the node's current view.</summary>
    public void Begin(int node)
    {
        End(node);
        _readers[node] = new Reader(node);
    }

    /// <summary>Stops tracking a node whose stream has ended because it was killed or disconnected.</summary>
    public void End(int node)
    {
        _readers.Remove(node);
        ForgetUnread();
    }

    /// <summary>Records a view from a node's stream. The first view of a stream is the one in which the stream starts.</summary>
    public void EnterView(int node, string view)
    {
        var reader = _readers[node];
        var left = reader.Ledger;
        if (left is not null && reader.Next is { } count && !left.Leave(view, count))
        {
            Differ($"n{node} moved from view {left.View} to {view} after {count} messages, but another node had delivered a different set");
        }

        if (!_ledgers.TryGetValue(view, out var ledger)) _ledgers[view] = ledger = new OrderLedger(view);
        reader.Ledger = ledger;
        reader.IsFromStart = left is not null;
        reader.Next = reader.IsFromStart && (ledger.End == 0 || ledger.StartsAtViewStart) ? 0 : null;
        reader.Waiting.Clear();
        ForgetUnread();
    }

    /// <summary>Records a message from a node's stream and compares it with the other nodes' deliveries.</summary>
    public void Deliver(int node, in Delivered message)
    {
        var reader = _readers[node];
        if (reader.Ledger is not { } ledger)
        {
            Differ($"n{node} delivered seq {message.Seq} before any view");
            return;
        }

        if (reader.Next is { } next && !ledger.Keeps(next)) reader.Next = null;
        var grown = reader.Next is { } ordinal ? Follow(reader, ledger, ordinal, message) : Place(reader, ledger, message);
        if (grown) PlaceWaiting(ledger);
    }

    /// <summary>Returns the comparison state of every view that currently has a node in it, largest first.</summary>
    public IReadOnlyList<ComponentOrder> Components() =>
        [.. _readers.Values
            .Where(reader => reader.Ledger is not null)
            .GroupBy(reader => reader.Ledger!) // Not null: filtered on the previous line.
            .Select(group => Describe(group.Key, [.. group]))
            .OrderByDescending(component => component.Nodes.Count)
            .ThenBy(component => component.Nodes[0])];

    private static ComponentOrder Describe(OrderLedger ledger, List<Reader> readers)
    {
        var placed = readers.Where(reader => reader.Next is not null).ToList();
        var common = placed.Count == 0 ? 0 : placed.Min(reader => reader.Next!.Value); // Not null: only readers with a known position are included.
        var hash = ledger.Keeps(common) ? ledger.HashAt(common) : 0;
        return new ComponentOrder(ledger.View, [.. readers.Select(reader => reader.Node)], placed.Count, common, hash);
    }

    private bool Follow(Reader reader, OrderLedger ledger, long ordinal, in Delivered message)
    {
        reader.Next = ordinal + 1;
        if (ordinal == ledger.End)
        {
            ledger.Append(message, reader.IsFromStart);
            return true;
        }

        if (!ledger.Confirm(ordinal, message))
        {
            Differ($"message {ordinal} of view {ledger.View}: n{reader.Node} delivered {message}, but another node delivered {ledger.MessageAt(ordinal)}");
        }

        return false;
    }

    private bool Place(Reader reader, OrderLedger ledger, in Delivered message)
    {
        if (ledger.End == 0 && !_readers.Values.Any(other => other.Ledger == ledger && other.Next is not null))
        {
            reader.Next = 1;
            ledger.Append(message, isFirstOfView: false);
            return true;
        }

        var (standing, ordinal) = ledger.Find(message);
        switch (standing)
        {
            case Standing.Before:
                return false; // The message precedes the start of the comparison.
            case Standing.Here:
                return Follow(reader, ledger, ordinal, message);
            case Standing.After:
                if (reader.Waiting.Count < WaitingMax) reader.Waiting.Enqueue(message);
                else Differ($"n{reader.Node} is {WaitingMax} messages ahead of all other nodes in view {ledger.View}");
                return false;
            default:
                Differ($"n{reader.Node} delivered {message} in view {ledger.View}, but other nodes skipped that message");
                return false;
        }
    }

    private void PlaceWaiting(OrderLedger ledger)
    {
        foreach (var reader in _readers.Values)
        {
            if (reader.Ledger != ledger || reader.Waiting.Count == 0) continue;
            if (ledger.Find(reader.Waiting.Peek()).Standing == Standing.After) continue;
            var waiting = reader.Waiting.ToArray();
            reader.Waiting.Clear();
            foreach (var message in waiting)
            {
                if (reader.Next is { } ordinal) Follow(reader, ledger, ordinal, message);
                else Place(reader, ledger, message);
            }
        }
    }

    // Logs of past views are needed to check nodes that lag behind. Those without a reader are removed only when there are too many.
    private void ForgetUnread()
    {
        if (_ledgers.Count <= LedgersMax) return;
        foreach (var ledger in _ledgers.Values.Where(ledger => _readers.Values.All(reader => reader.Ledger != ledger)).ToList())
        {
            _confirmedInClosedViews += ledger.Confirmed;
            _ledgers.Remove(ledger.View);
        }
    }

    /// <summary>The number of view logs above which unused ones are removed. Old logs are kept so that a lagging node can still be checked.</summary>
    private const int LedgersMax = 64;

    private void Differ(string what)
    {
        DifferenceCount++;
        if (_differences.Count < DifferencesMax) _differences.Add(what);
    }

    private sealed class Reader(int node)
    {
        public int Node { get; } = node;

        public OrderLedger? Ledger { get; set; }

        /// <summary>The ordinal of the node's next message in the view, or null until its position is known.</summary>
        public long? Next { get; set; }

        /// <summary>Whether the node's stream included the installation of the view, so that its first message is the view's first message.</summary>
        public bool IsFromStart { get; set; }

        public Queue<Delivered> Waiting { get; } = [];
    }
}

/// <summary>The nodes that share one view, and how far their deliveries have been verified to match.</summary>
/// <param name="View">The id of the view.</param>
/// <param name="Nodes">The nodes in the view, in ascending order.</param>
/// <param name="Placed">The number of those nodes whose position in the total order is known.</param>
/// <param name="Common">The number of messages in this view that all nodes with a known position have delivered.</param>
/// <param name="Hash">The running hash over those messages.</param>
internal sealed record ComponentOrder(string View, IReadOnlyList<int> Nodes, int Placed, long Common, ulong Hash);
