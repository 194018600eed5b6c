using Membership.Client;

namespace Membership.AspNetCore.Messaging;

/// <summary>A message, or else a change that is never discarded.</summary>
internal readonly record struct InboxItem(Member Sender, byte[]? Message, Action? Change = null);

/// <summary>
/// Hands events from the thread that reads the daemon's socket to the thread pool, in order. Adding never waits, because a slow reader
/// would slow down the whole ring.
/// </summary>
/// <param name="bytesMax">The limit for waiting messages. Beyond it, all of them are discarded. A larger message may wait alone.</param>
/// <param name="process">Processes one item. Must not throw.</param>
/// <param name="onProcessed">Is called after each run of items.</param>
/// <param name="onDiscarded">Is called for each discarded message, under the inbox's lock.</param>
/// <param name="onOverflow">Is queued as a change after the discarded messages.</param>
internal sealed class InstanceInbox(
    long bytesMax, Action<InboxItem> process, Action onProcessed, Action<InboxItem> onDiscarded, Action onOverflow) : IThreadPoolWorkItem
{
    /// <summary>The memory that a waiting message occupies in addition to its bytes.</summary>
    public const int ItemOverheadBytes = 64;

    private readonly Lock _gate = new();
    private List<InboxItem> _waiting = [];
    private List<InboxItem> _taken = [];
    private long _waitingBytes;
    private bool _isScheduled;

    public void Add(InboxItem item)
    {
        lock (_gate)
        {
            if (item.Message is { } message)
            {
                if (_waitingBytes > 0 && _waitingBytes + message.Length > bytesMax) DiscardMessages();
                _waitingBytes += message.Length + ItemOverheadBytes;
            }
            _waiting.Add(item);
            if (_isScheduled) return;
            _isScheduled = true;
        }
        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
    }

    void IThreadPoolWorkItem.Execute()
    {
        while (TryTakeWaiting())
        {
            foreach (var item in _taken) process(item);
            _taken.Clear();
            onProcessed();
        }
    }

    private bool TryTakeWaiting()
    {
        lock (_gate)
        {
            (_taken, _waiting, _waitingBytes) = (_waiting, _taken, 0);
            return _isScheduled = _taken.Count > 0;
        }
    }

    private void DiscardMessages()
    {
        foreach (var item in _waiting.Where(static item => item.Message is not null)) onDiscarded(item);
        _waiting.RemoveAll(item => item.Message is not null || item.Change == onOverflow);
        _waiting.Add(new InboxItem(default, null, onOverflow));
        _waitingBytes = 0;
    }
}
