using Google.Protobuf;
using Membership.Cpg;
using Membership.Daemon.Streams;
using Membership.Links;
using Membership.Requests;
using Membership.Totem;

namespace Membership.Daemon.Groups;

/// <summary>
/// Tracks which local clients read which group, and appends the events of those groups to the group log. Use only on the ring thread.
/// </summary>
/// <remarks>
/// Each message costs one group lookup, regardless of the number of readers. Readers are marked once per batch, and only if one of their
/// groups is in the batch. A group is recorded while it has a local reader or is retained for a disconnected client. The position at which
/// recording began is tracked, so that a resumed watch never has an undetected gap.
/// </remarks>
internal sealed class GroupEventRouter(NodeId self, GroupEventLog log)
{
    private readonly Dictionary<string, GroupRoutingEntry> _entries = [];
    private readonly Dictionary<uint, List<GroupSubscription>> _sessions = [];
    private readonly List<GroupRoutingEntry> _dirtyGroups = [];
    private readonly List<GroupEventLogReader> _markedReaders = [];
    private GroupRoutingEntry? _lastUsedEntry;
    private uint _lastGroupNumber;
    private byte[]? _serializedView;

    /// <summary>Returns true if the session is a member of the group or has a pending join.</summary>
    public bool IsMemberOrJoining(uint session, string group) =>
        _sessions.TryGetValue(session, out var list) && list.Exists(subscription => subscription.GroupName == group);

    /// <summary>
    /// Registers a subscription before the session's join is submitted, because the join's events may arrive before the join call returns.
    /// </summary>
    public GroupSubscription RegisterPendingJoin(
        uint session, GroupEventLogReader reader, string group, uint handle, bool excludeOwnMessages)
    {
        var entry = GetOrAddEntry(group);
        var subscription = new GroupSubscription(reader, entry.Number, group, handle, excludeOwnMessages);
        entry.PendingJoins.Add((session, subscription));
        if (!_sessions.TryGetValue(session, out var list)) _sessions[session] = list = [];
        list.Add(subscription);
        return subscription;
    }

    /// <summary>Activates a pending subscription if the join was accepted, and removes it otherwise.</summary>
    public void CompleteJoin(uint session, GroupSubscription subscription, JoinResult result)
    {
        if (result.Status == GroupRequestStatus.Accepted)
        {
            subscription.Slot = result.Slot;
            subscription.Reader.AddSubscription(subscription);
            return;
        }
        RemoveSubscription(session, subscription);
    }

    /// <summary>Returns the groups that a session has joined or has asked to join.</summary>
    public IReadOnlyList<string> GetGroups(uint session) =>
        _sessions.TryGetValue(session, out var list) ? [.. list.Select(static subscription => subscription.GroupName)] : [];

    /// <summary>Removes all subscriptions of a session that has ended.</summary>
    public void EndSession(uint session)
    {
        if (!_sessions.Remove(session, out var list)) return;
        foreach (var subscription in list) RemoveFromEntry(subscription);
    }

    /// <summary>Starts a watch that receives a group's events from now on.</summary>
    public GroupSubscription Watch(GroupEventLogReader reader, string group)
    {
        var entry = GetOrAddEntry(group);
        StartRecording(entry);
        return Watch(reader, entry, log.NextPosition - 1, GroupEventLogReader.NoOffset);
    }

    /// <summary>
    /// Starts a watch that resumes after a log position, which must not exceed that of the last event. Returns null if later events of the
    /// group were not recorded or have been overwritten.
    /// </summary>
    public GroupSubscription? WatchAfterPosition(GroupEventLogReader reader, string group, long position)
    {
        if (GetRecordingStartPosition(group) is not { } recorded || position < recorded) return null;
        var entry = _entries[group];   // The entry exists, because the group is being recorded.
        var offset = position >= entry.LastPosition ? log.EndOffset : log.FindOffsetAfterPosition(position);
        return offset is { } from ? Watch(reader, entry, position, from) : null;
    }

    /// <summary>Returns the position after which all events of the group were logged, or null if the group is not being recorded.</summary>
    public long? GetRecordingStartPosition(string group) =>
        _entries.TryGetValue(group, out var entry) && entry.IsRecorded ? entry.RecordingStartPosition : null;

    /// <summary>Keeps recording a group even when it has no readers. Returns false if the group is not being recorded.</summary>
    public bool TryRetainRecording(string group)
    {
        if (GetRecordingStartPosition(group) is null) return false;
        return _entries[group].IsRetained = true;
    }

    /// <summary>Ends the retention that <see cref="TryRetainRecording"/> started for a group.</summary>
    public void ReleaseRecording(string group)
    {
        var entry = _entries[group];   // The entry exists, because the group is retained.
        entry.IsRetained = false;
        RemoveIfUnused(entry);
    }

    /// <summary>Removes the subscription of a watch that has ended.</summary>
    public void Unwatch(GroupSubscription subscription) => RemoveFromEntry(subscription);

    /// <summary>Logs a group membership change, and starts or ends the subscriptions of local sessions that joined or left.</summary>
    public void OnMembershipChanged(GroupChange change, long time)
    {
        if (!_entries.TryGetValue(change.Group, out var entry)) return;
        foreach (var member in change.Joined)
        {
            if (member.Node == self) StartSubscription(entry, member.Session);
        }
        if (!entry.IsRecorded) return;
        var position = log.NextPosition;
        foreach (var member in change.Left)
        {
            if (member.Node == self) EndSubscription(entry, member.Session, position);
        }
        entry.LastPosition = position;
        var serialized = GroupProtoConverter.ToProtoMembership(change).ToByteArray();
        MarkDirty(entry, log.AppendChange(GroupRecordKind.Membership, entry.Number, serialized, time));
        if (_serializedView is not null && entry.Readers is [.., { IncludesViews: true } newest] && newest.FirstPosition == position)
            log.AppendChange(GroupRecordKind.InitialView, entry.Number, _serializedView, time);
    }

    /// <summary>Logs a regular view for each group with a local member that asked for views.</summary>
    public void OnView(View view, long time)
    {
        _serializedView = GroupProtoConverter.ToProtoView(view).ToByteArray();
        foreach (var entry in _entries.Values)
        {
            if (entry.Readers.Exists(static subscription => subscription.IncludesViews))
                MarkDirty(entry, log.AppendChange(GroupRecordKind.View, entry.Number, _serializedView, time));
        }
    }

    /// <summary>Logs a delivered group message if its group is being recorded.</summary>
    public void OnMessage(in GroupDelivery message, ReadOnlySpan<byte> payload, long time)
    {
        var entry = _lastUsedEntry;
        if (entry is null || !ReferenceEquals(entry.CachedName, message.Group))
        {
            if (!_entries.TryGetValue(message.Group, out entry)) return;
            entry.CachedName = message.Group;
            _lastUsedEntry = entry;
        }
        if (!entry.IsRecorded) return;
        entry.LastPosition = log.NextPosition;
        MarkDirty(entry, log.Append(message, entry.Number, payload, time));
    }

    /// <summary>Marks the readers that have new events, publishes the log and wakes those readers. Called once per batch.</summary>
    /// <param name="wakes">Collects the wake-ups for this ring loop iteration. If null, this method wakes the readers itself.</param>
    public void OnBatchEnd(WakeupBatch? wakes = null)
    {
        if (_dirtyGroups.Count == 0) return;
        foreach (var entry in _dirtyGroups)
        {
            foreach (var subscription in entry.Readers)
            {
                var reader = subscription.Reader;
                if (reader.FirstBatchOffset == long.MaxValue) _markedReaders.Add(reader);
                reader.FirstBatchOffset = Math.Min(reader.FirstBatchOffset, entry.FirstBatchOffset);
            }
            entry.FirstBatchOffset = long.MaxValue;
            RemoveEndedSubscriptions(entry);
        }
        foreach (var reader in _markedReaders) reader.MarkRecordsAvailable(log.EndOffset);
        log.Publish();
        foreach (var reader in _markedReaders)
        {
            if (wakes is null) reader.Signal.Raise();
            else wakes.RaiseOrDefer(reader.Signal);
        }
        _dirtyGroups.Clear();
        _markedReaders.Clear();
    }

    /// <summary>
    /// Returns how strongly the ring thread should throttle itself so that readers can catch up. See
    /// <see cref="ReaderBackpressure.ComputePauseFraction"/>.
    /// </summary>
    public double ComputeBackpressure(Instant now) => log.Backpressure.ComputePauseFraction(now);

    /// <summary>
    /// Ends the log and wakes all readers once the node has left the cluster. Call it after the last <see cref="OnBatchEnd"/>, on the ring
    /// thread or after that thread has stopped.
    /// </summary>
    public void EndLog()
    {
        log.End();
        foreach (var entry in _entries.Values)
        {
            foreach (var subscription in entry.Readers) subscription.Reader.Signal.Raise();
        }
    }

    private void StartSubscription(GroupRoutingEntry entry, uint session)
    {
        var at = entry.PendingJoins.FindIndex(expected => expected.Session == session);
        if (at < 0) return;   // The join belongs to a session that has since ended.
        var subscription = entry.PendingJoins[at].Subscription;
        entry.PendingJoins.RemoveAt(at);
        StartRecording(entry);
        subscription.FirstPosition = log.NextPosition;
        AddReader(entry, subscription);
    }

    private static GroupSubscription Watch(GroupEventLogReader reader, GroupRoutingEntry entry, long position, long offset)
    {
        var subscription =
            new GroupSubscription(reader, entry.Number, entry.Name, 0, excludeOwnMessages: false) { FirstPosition = position + 1 };
        reader.StartAfter(position, offset);
        AddReader(entry, subscription);
        reader.AddSubscription(subscription);
        return subscription;
    }

    // Call before adding the first reader. The start of recording consumes a log position of its own. Otherwise a client that had read up
    // to the last position before recording stopped could resume and miss the gap.
    private void StartRecording(GroupRoutingEntry entry)
    {
        if (!entry.IsRecorded) entry.RecordingStartPosition = log.ReserveMarkerPosition();
    }

    private static void AddReader(GroupRoutingEntry entry, GroupSubscription subscription)
    {
        entry.Readers.Add(subscription);
        entry.ActiveReaderCount++;
    }

    private void EndSubscription(GroupRoutingEntry entry, uint session, long position)
    {
        if (!_sessions.TryGetValue(session, out var list)) return;
        if (list.Find(own => own.GroupNumber == entry.Number && own.HasStarted) is not { } subscription) return;
        subscription.LastPosition = position;
        list.Remove(subscription);
        entry.ActiveReaderCount--;   // Decrement now: if this was the last local member, the node stops reporting the group's messages.
        entry.HasEndedSubscriptions = true;
    }

    private void MarkDirty(GroupRoutingEntry entry, long offset)
    {
        if (entry.FirstBatchOffset != long.MaxValue) return;
        entry.FirstBatchOffset = offset;
        _dirtyGroups.Add(entry);
    }

    private void RemoveEndedSubscriptions(GroupRoutingEntry entry)
    {
        if (entry.HasEndedSubscriptions) entry.Readers.RemoveAll(static subscription => subscription.HasEnded);
        entry.HasEndedSubscriptions = false;
        RemoveIfUnused(entry);
    }

    private void RemoveSubscription(uint session, GroupSubscription subscription)
    {
        if (_sessions.TryGetValue(session, out var list)) list.Remove(subscription);
        RemoveFromEntry(subscription);
    }

    private void RemoveFromEntry(GroupSubscription subscription)
    {
        if (!_entries.TryGetValue(subscription.GroupName, out var entry) || entry.Number != subscription.GroupNumber) return;
        if (entry.Readers.Remove(subscription) && !subscription.HasEnded) entry.ActiveReaderCount--;
        entry.PendingJoins.RemoveAll(expected => expected.Subscription == subscription);
        RemoveIfUnused(entry);
    }

    private void RemoveIfUnused(GroupRoutingEntry entry)
    {
        if (entry.Readers.Count > 0 || entry.PendingJoins.Count > 0 || entry.IsRetained || entry.FirstBatchOffset != long.MaxValue) return;
        _entries.Remove(entry.Name);
        if (_lastUsedEntry == entry) _lastUsedEntry = null;
    }

    private GroupRoutingEntry GetOrAddEntry(string group)
    {
        if (!_entries.TryGetValue(group, out var entry)) _entries[group] = entry = new GroupRoutingEntry(++_lastGroupNumber, group);
        return entry;
    }

    /// <summary>The state of a group that a local client reads or has asked to join.</summary>
    private sealed class GroupRoutingEntry(uint number, string name)
    {
        public uint Number { get; } = number;

        public string Name { get; } = name;

        /// <summary>
        /// The string instance that the node uses for the group's name. It stays the same while the group has members, so it can be
        /// compared by reference.
        /// </summary>
        public string? CachedName { get; set; }

        public List<(uint Session, GroupSubscription Subscription)> PendingJoins { get; } = [];

        public List<GroupSubscription> Readers { get; } = [];

        /// <summary>The number of readers, excluding those whose final event is already in the log.</summary>
        public int ActiveReaderCount { get; set; }

        /// <summary>True while the group is recorded for a disconnected client that may resume.</summary>
        public bool IsRetained { get; set; }

        /// <summary>True while the group's events are appended to the log.</summary>
        public bool IsRecorded => ActiveReaderCount > 0 || IsRetained;

        /// <summary>While the group is being recorded, all of its events after this position were appended to the log.</summary>
        public long RecordingStartPosition { get; set; }

        /// <summary>The log position of the group's most recent event.</summary>
        public long LastPosition { get; set; }

        /// <summary>The log offset of the group's first record in the current batch.</summary>
        public long FirstBatchOffset { get; set; } = long.MaxValue;

        public bool HasEndedSubscriptions { get; set; }
    }
}
