namespace Membership.Cli.Demo;

/// <summary>Compares the deliveries of several nodes message by message to verify that they all see the same total order.</summary>
/// <remarks>
/// Nodes in different partitions have different histories, so messages are compared within the view in which they were delivered. Two nodes
/// that share a view must deliver the same messages in it. Two nodes that move from one view to the same next view must have delivered the
/// same set in the first. If a node's stream starts in the middle of a view, its position is determined by its first message that another
/// node also delivered. This class is not thread-safe.
/// </remarks>
internal sealed class DeliveryOrderVerifier
{
    /// <summary>The maximum number of one node's deliveries that are buffered until the other nodes catch up.</summary>
    private const int BufferedMax = 100_000;

    /// <summary>The maximum number of differences whose description is kept. Further differences are only counted.</summary>
    private const int DifferencesMax = 20;

    private readonly Dictionary<string, ViewDeliveryLog> _viewLogs = [];
    private readonly SortedDictionary<int, NodeStreamCursor> _readers = [];
    private readonly List<string> _differences = [];
    private long _confirmedInClosedViews;

    /// <summary>Descriptions of the differences between the nodes' deliveries. Empty while all nodes agree.</summary>
    public IReadOnlyList<string> Differences => _differences;

    /// <summary>The total number of differences, including those whose description was not kept.</summary>
    public long DifferenceCount { get; private set; }

    /// <summary>The number of messages delivered by at least two nodes, summed over all views.</summary>
    public long ConfirmedMessageCount => _confirmedInClosedViews + _viewLogs.Values.Sum(log => log.ConfirmedMessageCount);

    /// <summary>Starts tracking a node's stream, which can begin anywhere in the node's current view.</summary>
    public void StartTracking(int node)
    {
        StopTracking(node);
        _readers[node] = new NodeStreamCursor(node);
    }

    /// <summary>Stops tracking a node whose stream has ended because it was killed or disconnected.</summary>
    public void StopTracking(int node)
    {
        _readers.Remove(node);
        RemoveUnusedLogs();
    }

    /// <summary>Records a view from a node's stream. The first view of a stream is the one in which the stream starts.</summary>
    public void EnterView(int node, string view)
    {
        var reader = _readers[node];
        var previousLog = reader.Log;
        if (previousLog is not null && reader.NextOrdinal is { } count && !previousLog.RecordViewChange(view, count))
        {
            ReportDifference(
                $"n{node} moved from view {previousLog.View} to {view} after {count} messages, "
                + $"but another node had delivered a different set");
        }

        if (!_viewLogs.TryGetValue(view, out var log)) _viewLogs[view] = log = new ViewDeliveryLog(view);
        reader.Log = log;
        reader.StartsAtViewStart = previousLog is not null;
        reader.NextOrdinal = reader.StartsAtViewStart && (log.NextOrdinal == 0 || log.StartsAtViewStart) ? 0 : null;
        reader.Buffered.Clear();
        RemoveUnusedLogs();
    }

    /// <summary>Records a message from a node's stream and compares it with the other nodes' deliveries.</summary>
    public void RecordDelivery(int node, in DeliveredMessageKey message)
    {
        var reader = _readers[node];
        if (reader.Log is not { } log)
        {
            ReportDifference($"n{node} delivered seq {message.Seq} before any view");
            return;
        }

        if (reader.NextOrdinal is { } next && !log.IsRetained(next)) reader.NextOrdinal = null;
        var wasAppended = reader.NextOrdinal is { } ordinal
            ? CompareOrAppend(reader, log, ordinal, message)
            : LocateCursorInLog(reader, log, message);
        if (wasAppended) ProcessBufferedDeliveries(log);
    }

    /// <summary>Returns the comparison state of every view that currently has a node in it, largest first.</summary>
    public IReadOnlyList<PartitionOrderStatus> GetPartitions() =>
        [.. _readers.Values
            .Where(reader => reader.Log is not null)
            .GroupBy(reader => reader.Log!) // Not null: filtered on the previous line.
            .Select(group => Describe(group.Key, [.. group]))
            .OrderByDescending(partition => partition.Nodes.Count)
            .ThenBy(partition => partition.Nodes[0])];

    private static PartitionOrderStatus Describe(ViewDeliveryLog log, List<NodeStreamCursor> readers)
    {
        var located = readers.Where(reader => reader.NextOrdinal is not null).ToList();
        // Not null: only readers with a known position are included.
        var common = located.Count == 0 ? 0 : located.Min(reader => reader.NextOrdinal!.Value);
        var hash = log.IsRetained(common) ? log.HashAt(common) : 0;
        return new PartitionOrderStatus(log.View, [.. readers.Select(reader => reader.Node)], located.Count, common, hash);
    }

    private bool CompareOrAppend(NodeStreamCursor reader, ViewDeliveryLog log, long ordinal, in DeliveredMessageKey message)
    {
        reader.NextOrdinal = ordinal + 1;
        if (ordinal == log.NextOrdinal)
        {
            log.Append(message, reader.StartsAtViewStart);
            return true;
        }

        if (!log.TryConfirmDelivery(ordinal, message))
        {
            ReportDifference(
                $"message {ordinal} of view {log.View}: n{reader.Node} delivered {message}, "
                + $"but another node delivered {log.MessageAt(ordinal)}");
        }

        return false;
    }

    private bool LocateCursorInLog(NodeStreamCursor reader, ViewDeliveryLog log, in DeliveredMessageKey message)
    {
        if (log.NextOrdinal == 0 && !_readers.Values.Any(other => other.Log == log && other.NextOrdinal is not null))
        {
            reader.NextOrdinal = 1;
            log.Append(message, isFirstOfView: false);
            return true;
        }

        var (position, ordinal) = log.Find(message);
        switch (position)
        {
            case RelativePosition.Before:
                return false; // The message precedes the start of the comparison.
            case RelativePosition.Found:
                return CompareOrAppend(reader, log, ordinal, message);
            case RelativePosition.After:
                if (reader.Buffered.Count < BufferedMax) reader.Buffered.Enqueue(message);
                else ReportDifference($"n{reader.Node} is {BufferedMax} messages ahead of all other nodes in view {log.View}");
                return false;
            default:
                ReportDifference($"n{reader.Node} delivered {message} in view {log.View}, but other nodes skipped that message");
                return false;
        }
    }

    private void ProcessBufferedDeliveries(ViewDeliveryLog log)
    {
        foreach (var reader in _readers.Values)
        {
            if (reader.Log != log || reader.Buffered.Count == 0) continue;
            if (log.Find(reader.Buffered.Peek()).Standing == RelativePosition.After) continue;
            var buffered = reader.Buffered.ToArray();
            reader.Buffered.Clear();
            foreach (var message in buffered)
            {
                if (reader.NextOrdinal is { } ordinal) CompareOrAppend(reader, log, ordinal, message);
                else LocateCursorInLog(reader, log, message);
            }
        }
    }

    // Logs of past views are needed to check nodes that lag behind. Those without a reader are removed only when there are too many.
    private void RemoveUnusedLogs()
    {
        if (_viewLogs.Count <= ViewLogsMax) return;
        foreach (var log in _viewLogs.Values.Where(log => _readers.Values.All(reader => reader.Log != log)).ToList())
        {
            _confirmedInClosedViews += log.ConfirmedMessageCount;
            _viewLogs.Remove(log.View);
        }
    }

    /// <summary>
    /// The number of view logs above which unused ones are removed. Old logs are kept so that a lagging node can still be checked.
    /// </summary>
    private const int ViewLogsMax = 64;

    private void ReportDifference(string description)
    {
        DifferenceCount++;
        if (_differences.Count < DifferencesMax) _differences.Add(description);
    }

    private sealed class NodeStreamCursor(int node)
    {
        public int Node { get; } = node;

        public ViewDeliveryLog? Log { get; set; }

        /// <summary>The ordinal of the node's next message in the view, or null until its position is known.</summary>
        public long? NextOrdinal { get; set; }

        /// <summary>
        /// Whether the node's stream included the installation of the view, so that its first message is the view's first message.
        /// </summary>
        public bool StartsAtViewStart { get; set; }

        public Queue<DeliveredMessageKey> Buffered { get; } = [];
    }
}

/// <summary>The nodes that share one view, and how far their deliveries have been verified to match.</summary>
/// <param name="View">The id of the view.</param>
/// <param name="Nodes">The nodes in the view, in ascending order.</param>
/// <param name="LocatedNodes">The number of those nodes whose position in the total order is known.</param>
/// <param name="CommonMessages">The number of messages in this view that all nodes with a known position have delivered.</param>
/// <param name="Hash">The running hash over those messages.</param>
internal sealed record PartitionOrderStatus(string View, IReadOnlyList<int> Nodes, int LocatedNodes, long CommonMessages, ulong Hash);
