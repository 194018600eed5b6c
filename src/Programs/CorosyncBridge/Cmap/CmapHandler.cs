using Membership.Corosync.Cluster;
using Membership.Corosync.Ipc;

namespace Membership.Corosync.Cmap;

/// <summary>Serves one connection of libcmap. A response has the id of its request, except for <see cref="SetMapResponse"/>.</summary>
internal sealed class CmapHandler : IIpcHandler
{
    private const int ChangeEvent = 9, SetMapResponse = 10;
    private const int Deleted = 1, Modified = 2, Added = 4, ByPrefix = 8;

    /// <summary>Writing this key is a command, which <c>pcs quorum unblock</c> gives. The key is not stored.</summary>
    private const string CancelWaitKey = "quorum.cancel_wait_for_all";

    private readonly IpcConnection _connection;
    private readonly CmapStore _store;
    private readonly ClusterMonitor _cluster;
    private readonly HandleTable<Queue<string>> _iterators = new();
    private readonly HandleTable<KeyTracker> _trackers = new();

    public CmapHandler(IpcConnection connection, CmapStore store, ClusterMonitor cluster)
    {
        (_connection, _store, _cluster) = (connection, store, cluster);
        store.Changed += OnChanged;
    }

    private enum CmapCall { Set, Delete, Get, Adjust, IterateStart, IterateNext, IterateEnd, TrackAdd, TrackDelete, SetMap }

    public void Handle(IpcReader request)
    {
        if ((CmapCall)request.Id == CmapCall.Set) Set(request);
        else _connection.Respond(Answer(request));
    }

    public void Dispose() => _store.Changed -= OnChanged;

    private IpcMessage Answer(IpcReader request) => (CmapCall)request.Id switch
    {
        CmapCall.Delete => new IpcMessage(request.Id, _store.Write(request.Name(), null)),
        CmapCall.Get => Get(request),
        CmapCall.Adjust => new IpcMessage(request.Id, Adjust(request.Name(), request.Field<int>())),
        CmapCall.IterateStart => _iterators.AddAndDescribe(new Queue<string>(_store.ListKeys(request.Name())), request.Id),
        CmapCall.IterateNext => GetNext(request),
        CmapCall.IterateEnd =>
            new IpcMessage(request.Id, _iterators.Remove(request.Field<ulong>()) is null ? CsError.BadHandle : CsError.Ok),
        CmapCall.TrackAdd => AddTracker(request),
        CmapCall.TrackDelete => _trackers.Remove(request.Field<ulong>()) is { } tracker
            ? new IpcMessage(request.Id).Field(tracker.ClientHandle)
            : new IpcMessage(request.Id, CsError.BadHandle),
        // The only other map holds the statistics of corosync's internals.
        CmapCall.SetMap => new IpcMessage(SetMapResponse, request.Field<int>() == 0 ? CsError.Ok : CsError.NotSupported),
        _ => new IpcMessage(0, CsError.InvalidParam),
    };

    private void Set(IpcReader request)
    {
        var (key, length, type) = (request.Name(), request.Field<ulong>(), request.Field<CmapType>());
        if (CmapValue.TryCreate(type, request.Bytes(length)) is not { } value) _connection.Respond(request.Id, CsError.InvalidParam);
        else if (key != CancelWaitKey) _connection.Respond(request.Id, _store.Write(key, value));
        else if (value.IsSameAs(CmapValue.Of(false))) _connection.Respond(request.Id);
        else if (!value.IsSameAs(CmapValue.Of(true))) _connection.Respond(request.Id, CsError.InvalidParam);
        else _connection.RespondLater(request.Id, CancelWaitAsync(request.Id));
    }

    private async Task<IpcMessage> CancelWaitAsync(int response)
    {
        await _cluster.CancelWaitForAllAsync();
        return new IpcMessage(response);
    }

    // A capacity of 0 asks for the length and the type only.
    private IpcMessage Get(IpcReader request)
    {
        var (key, capacity) = (request.Name(), request.Field<ulong>());
        if (_store.Find(key) is not { } value) return new IpcMessage(request.Id, CsError.NotExist);
        var length = (ulong)value.Bytes.Length;
        if (capacity > 0 && capacity < length) return new IpcMessage(request.Id, CsError.InvalidParam);
        return new IpcMessage(request.Id).Field(length).Field(value.Type).Align().Bytes(capacity > 0 ? value.Bytes : []);
    }

    private CsError Adjust(string key, int step)
    {
        if (_store.Find(key) is not { } value) return CsError.NotExist;
        return value.TryAdd(step) is { } sum ? _store.Write(key, sum) : CsError.InvalidParam;
    }

    private IpcMessage GetNext(IpcReader request)
    {
        if (_iterators.Find(request.Field<ulong>()) is not { } keys) return new IpcMessage(request.Id, CsError.BadHandle);
        while (keys.TryDequeue(out var key))
        {
            if (_store.Find(key) is { } value)
                return new IpcMessage(request.Id).Name(key).Field((ulong)value.Bytes.Length).Field(value.Type);
        }

        return new IpcMessage(request.Id, CsError.NoSections);
    }

    private IpcMessage AddTracker(IpcReader request)
    {
        var tracker = new KeyTracker(request.Name(), request.Field<int>(), request.Field<ulong>());
        return (tracker.Flags & ~(Deleted | Modified | Added | ByPrefix)) == 0
            ? _trackers.AddAndDescribe(tracker, request.Id)
            : new IpcMessage(request.Id, CsError.InvalidParam);
    }

    private void OnChanged(string key, CmapValue? old, CmapValue? current)
    {
        var change = old is null ? Added : current is null ? Deleted : Modified;
        var absent = new CmapValue(0, []);
        var (before, after) = (old ?? absent, current ?? absent);
        foreach (var tracker in _trackers.Items.Where(tracker => tracker.Matches(key, change)))
            _connection.SendEvent(new IpcMessage(ChangeEvent).Field(tracker.ClientHandle).Name(key).Field(change)
                .Field(after.Type).Field(before.Type).Field((ulong)after.Bytes.Length).Field((ulong)before.Bytes.Length)
                .Bytes(after.Bytes).Bytes(before.Bytes));
    }

    private sealed record KeyTracker(string Key, int Flags, ulong ClientHandle)
    {
        public bool Matches(string key, int change) =>
            (Flags & change) != 0 && ((Flags & ByPrefix) != 0 ? key.StartsWith(Key, StringComparison.Ordinal) : key == Key);
    }
}
