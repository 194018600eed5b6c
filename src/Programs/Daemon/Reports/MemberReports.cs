using System.Collections.Concurrent;
using Google.Protobuf;
using Membership.Daemon.Ring;
using Membership.Links;
using Membership.V1;

namespace Membership.Daemon.Reports;

/// <summary>Sends this node's report to the other members, and keeps each member's latest. Other modules own its parts.</summary>
/// <remarks>Thread-safe. The members that the ring thread calls never block.</remarks>
internal sealed class MemberReports(NodeId self, TimeProvider time)
{
    /// <summary>A wall-clock adjustment of at least this size triggers a new report, so that the other members see the new time.</summary>
    private static readonly TimeSpan ClockAdjustmentThreshold = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan DepartedLifetime = TimeSpan.FromDays(1);

    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<NodeId, (byte[] Report, long At, DateTimeOffset Clock)> _unparsed = [];
    private readonly Dictionary<NodeId, ReceivedReport> _latest = [];
    private readonly Dictionary<NodeId, ReceivedReport> _departed = [];
    private readonly long _startTimestamp = time.GetTimestamp();
    private volatile IReadOnlyCollection<NodeId> _members = [];
    private volatile bool _isDue = true;
    private long _viewInstalledAt;
    private DateTimeOffset _reportedClock;

    /// <summary>Raised for each outgoing report, so that each owner fills in its part.</summary>
    public event Action<ProblemReport>? Writing;

    /// <summary>Raised under a lock for each parsed report. A handler must not call this class, or wait for a caller of it.</summary>
    public event Action<ProblemReport>? Received;

    /// <summary>Raised after each exchange, so that the owners save what they have merged.</summary>
    public event Action? Exchanged;

    /// <summary>Raised, also on the ring thread, when an exchange should follow soon. A handler must not block.</summary>
    public event Action? Changed;

    /// <summary>True if a new view or a changed part has yet to be reported.</summary>
    public bool IsDue => _isDue;

    /// <summary>Sets the members and schedules a report, because joining nodes have not seen the last. Called on the ring thread.</summary>
    public void SetMembers(IReadOnlyCollection<NodeId> members)
    {
        Volatile.Write(ref _viewInstalledAt, time.GetTimestamp());
        _members = members;
        Schedule(isUrgent: true);
    }

    /// <summary>Stores a member's report for later parsing. Called on the ring thread.</summary>
    public void Receive(NodeId from, byte[] report)
    {
        _unparsed[from] = (report, time.GetTimestamp(), time.GetUtcNow());
        Changed?.Invoke();
    }

    /// <summary>Schedules a report. One that is not urgent waits for the next exchange.</summary>
    public void Schedule(bool isUrgent)
    {
        _isDue = true;
        if (isUrgent) Changed?.Invoke();
    }

    /// <summary>Parses the reports that have arrived, and returns the latest of each other member.</summary>
    public Dictionary<NodeId, ReceivedReport> ReadLatest() => Read(_latest);

    /// <summary>Returns the last reports of the nodes that are no longer members, for up to a day.</summary>
    public Dictionary<NodeId, ReceivedReport> ReadDeparted() => Read(_departed);

    /// <summary>Returns one part of the latest reports, for the other members that have sent it.</summary>
    public Dictionary<NodeId, T> ReadPart<T>(Func<ProblemReport, T?> getPart)
        where T : class
    {
        Dictionary<NodeId, T> parts = [];
        foreach (var (node, report) in ReadLatest())
        {
            if (report.Content is { } content && getPart(content) is { } part) parts[node] = part;
        }

        return parts;
    }

    /// <summary>Parses the reports that have arrived, and returns true if every member has reported in the present view.</summary>
    public bool HaveAllReported()
    {
        var latest = ReadLatest();
        return _members.All(node => node == self || latest.GetValueOrDefault(node)?.ReceivedAt >= Volatile.Read(ref _viewInstalledAt));
    }

    /// <summary>Sends this node's report if it is due. If the ring refuses it, it stays due.</summary>
    /// <param name="retriesSoon">False if older members prevent reports, which may last for days.</param>
    public async Task SendAsync(RingHost host, bool retriesSoon, CancellationToken cancellationToken)
    {
        if (Build() is { } report && !await host.InvokeAsync(loop => loop.Node.Report(loop.Now, report, loop), cancellationToken))
            Schedule(retriesSoon);
    }

    /// <summary>Parses the reports that have arrived, and has the owners save their parts.</summary>
    public void CompleteExchange()
    {
        lock (_gate) ParsePending();
        Exchanged?.Invoke();
    }

    /// <summary>Builds this node's report, or returns null if the other members are up to date. For one caller at a time.</summary>
    public byte[]? Build()
    {
        var clock = time.GetUtcNow() - time.GetElapsedTime(_startTimestamp);   // constant unless the wall clock is adjusted
        if (!_isDue && (clock - _reportedClock).Duration() < ClockAdjustmentThreshold) return null;
        (_isDue, _reportedClock) = (false, clock);
        var report = new ProblemReport { UnixMs = time.GetUtcNow().ToUnixTimeMilliseconds() };
        Writing?.Invoke(report);
        return report.ToByteArray();
    }

    private Dictionary<NodeId, ReceivedReport> Read(Dictionary<NodeId, ReceivedReport> reports)
    {
        lock (_gate)
        {
            ParsePending();
            return new(reports);
        }
    }

    private void ParsePending()
    {
        foreach (var node in _unparsed.Keys)
        {
            if (!_unparsed.TryRemove(node, out var received)) continue;
            var report = ReceivedReport.Parse(received.Report, received.At, received.Clock);
            if (report.Content is { } content) Received?.Invoke(content);
            if (node != self) _latest[node] = report;
        }

        var members = _members;
        foreach (var (node, last) in _latest)
        {
            if (members.Count > 0 && !members.Contains(node) && _latest.Remove(node)) _departed[node] = last;
        }

        foreach (var (node, last) in _departed)
        {
            if (members.Contains(node) || time.GetElapsedTime(last.ReceivedAt) > DepartedLifetime) _departed.Remove(node);
        }
    }
}
