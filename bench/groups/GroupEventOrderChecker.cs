using System.Collections.Concurrent;
using Membership.Client;

namespace Membership.Bench.Groups;

/// <summary>
/// Identifies a group event in the same way for all members: by the number of a membership change, or by the log position of a message.
/// </summary>
internal readonly record struct EventId(ulong Change, OrderPosition? Message)
{
    public override string ToString() => Message is { } position ? $"message {position}" : $"change {Change}";
}

/// <summary>
/// Checks that all members of a group receive the same events in the same order. Stores each event's content hash and predecessor, and
/// counts a mismatch when two members disagree.
/// </summary>
/// <remarks>A missing, duplicated or reordered event shows up as a different predecessor. This class is thread-safe.</remarks>
internal sealed class GroupEventOrderChecker
{
    /// <summary>
    /// The maximum number of mismatches that are described in <see cref="MismatchDescriptions"/>. Further mismatches are only counted.
    /// </summary>
    public const int MismatchDescriptionsMax = 10;

    private readonly ConcurrentDictionary<(string Group, EventId Id), EventRecord> _eventRecords = new();
    private readonly ConcurrentQueue<string> _mismatchDescriptions = new();
    private long _receivedEventCount;
    private long _mismatchCount;

    /// <summary>The number of events received, counted once per receiving member.</summary>
    public long ReceivedEventCount => Volatile.Read(ref _receivedEventCount);

    /// <summary>The number of distinct events.</summary>
    public int DistinctEventCount => _eventRecords.Count;

    /// <summary>The number of times that two members disagreed.</summary>
    public long MismatchCount => Volatile.Read(ref _mismatchCount);

    /// <summary>The descriptions of the first mismatches.</summary>
    public IReadOnlyList<string> MismatchDescriptions => [.. _mismatchDescriptions];

    /// <summary>Records that a member received an event, and compares it with what other members received.</summary>
    /// <param name="group">The name of the group.</param>
    /// <param name="id">The id of the event.</param>
    /// <param name="content">A hash of the event's content.</param>
    /// <param name="previous">The previous event that the member received, or null if the member joined with this event.</param>
    public void RecordEvent(string group, EventId id, ulong content, EventId? previous)
    {
        Interlocked.Increment(ref _receivedEventCount);
        var link = _eventRecords.GetOrAdd((group, id), static _ => new EventRecord());
        string? difference;
        lock (link) difference = link.Compare(content, previous);
        if (difference is not null) RecordMismatch($"{group}: {id}: {difference}");
    }

    /// <summary>Records a mismatch.</summary>
    public void RecordMismatch(string finding)
    {
        if (Interlocked.Increment(ref _mismatchCount) <= MismatchDescriptionsMax) _mismatchDescriptions.Enqueue(finding);
    }

    private sealed class EventRecord
    {
        private ulong? _content;
        private EventId? _previous;

        public string? Compare(ulong content, EventId? previous)
        {
            _content ??= content;
            _previous ??= previous;
            if (_content != content) return $"one member received content hash {_content:x16}, another {content:x16}";
            return previous is not null && previous != _previous ? $"for one member it follows {_previous}, for another {previous}" : null;
        }
    }
}

/// <summary>Records the events that one member of one group receives, in order.</summary>
internal sealed class MemberEventRecorder(GroupEventOrderChecker orderChecker, string group)
{
    private EventId? _last;

    /// <summary>The last event received, or null if there was none.</summary>
    public EventId? LastEventId => _last;

    /// <summary>The id of the regular view in which the last membership change was received.</summary>
    public string ViewId { get; private set; } = "";

    /// <summary>
    /// Records the next update. Returns false if the group membership was interrupted, which ends the sequence of events.
    /// </summary>
    public bool Record(GroupUpdate update)
    {
        switch (update)
        {
            case GroupUpdate.MembersChanged changed:
                ViewId = changed.ViewId;
                Add(
                    new EventId(changed.Change, null),
                    Hash(
                    [
                        (ulong)changed.Reason, .. EncodeMembers(changed.Members), ulong.MaxValue, .. EncodeMembers(changed.Joined),
                        ulong.MaxValue, .. EncodeMembers(changed.Left),
                    ]));
                return true;
            case GroupUpdate.Message message:
                Add(
                    new EventId(0, message.Position),
                    Hash([.. EncodeMembers([message.Sender]), message.Counter, Hash(message.Payload.Span)]));
                return true;
            default:
                return false;
        }
    }

    private void Add(EventId id, ulong content)
    {
        orderChecker.RecordEvent(group, id, content, _last);
        _last = id;
    }

    private static IEnumerable<ulong> EncodeMembers(IReadOnlyList<Member> members) =>
        members.Select(static member => ((ulong)member.Node << 32) | member.Session);

    // FNV-1a is enough: the hash detects accidental differences and need not resist an attacker.
    private static ulong Hash(ReadOnlySpan<byte> bytes)
    {
        var hash = 14695981039346656037UL;
        foreach (var one in bytes) hash = (hash ^ one) * 1099511628211UL;
        return hash;
    }

    private static ulong Hash(ReadOnlySpan<ulong> numbers) => Hash(System.Runtime.InteropServices.MemoryMarshal.AsBytes(numbers));
}
