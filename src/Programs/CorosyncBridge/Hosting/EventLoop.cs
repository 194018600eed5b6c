using System.Collections.Concurrent;
using Membership.Linux;

namespace Membership.Corosync.Hosting;

/// <summary>Runs descriptor callbacks and the continuations of <c>await</c> on one thread, as libqb requires.</summary>
/// <remarks>Only <see cref="Post"/> is thread-safe. The loop lasts as long as the process, and any exception ends it.</remarks>
internal sealed class EventLoop : SynchronizationContext
{
    public const short Readable = Libc.PollIn, Writable = 0x4;

    private readonly ConcurrentQueue<(SendOrPostCallback Callback, object? State)> _posted = new();
    private readonly Dictionary<int, DescriptorWatch> _watches = [];
    private readonly int _wakeup = Libc.OpenEventFd(0, Libc.SockNonblockCloexec);
    private Libc.PollEntry[] _entries = [];
    private DescriptorWatch[] _polled = [];
    private int? _timeoutMs;

    /// <summary>Raised before each wait. Output that the callbacks have buffered is written here, in batches.</summary>
    public event Action? BeforeWait;

    /// <summary>Runs until the task completes, and rethrows its exception.</summary>
    public void Run(Func<Task> main)
    {
        if (_wakeup < 0) throw new BridgeException(BridgeExitCode.InputOutput, "cannot create an eventfd");
        SetSynchronizationContext(this);
        Watch(_wakeup, static () => Readable, _ => RunPosted());
        var isRunning = true;
        Supervise(RunMainAsync());
        while (isRunning)
        {
            BeforeWait?.Invoke();
            WaitAndDispatch();
        }

        async Task RunMainAsync()
        {
            await main();
            isRunning = false;
        }
    }

    /// <summary>Ends the loop if the task fails. Use it for every task that is not awaited.</summary>
    public void Supervise(Task task) => task.ContinueWith(
        failed => Post(_ => failed.GetAwaiter().GetResult(), null),
        CancellationToken.None, TaskContinuationOptions.NotOnRanToCompletion, TaskScheduler.Default);

    /// <summary>Adds or replaces the watch of a descriptor.</summary>
    /// <param name="getEvents">Returns the poll(2) events of interest before each wait. Errors and hang-ups are always reported.</param>
    public void Watch(int descriptor, Func<short> getEvents, Action<short> onReady) =>
        _watches[descriptor] = new DescriptorWatch(getEvents, onReady);

    public void Unwatch(int descriptor) => _watches.Remove(descriptor);

    /// <summary>Limits the duration of the next wait.</summary>
    public void WakeWithin(int milliseconds) => _timeoutMs = Math.Min(_timeoutMs ?? milliseconds, milliseconds);

    public override unsafe void Post(SendOrPostCallback d, object? state)
    {
        _posted.Enqueue((d, state));
        var increment = 1UL;
        Libc.Write(_wakeup, &increment, sizeof(ulong));
    }

    private unsafe void RunPosted()
    {
        ulong count;
        Libc.Read(_wakeup, &count, sizeof(ulong));
        while (_posted.TryDequeue(out var work)) work.Callback(work.State);
    }

    private unsafe void WaitAndDispatch()
    {
        if (_entries.Length != _watches.Count)
            (_entries, _polled) = (new Libc.PollEntry[_watches.Count], new DescriptorWatch[_watches.Count]);
        var count = 0;
        foreach (var (descriptor, watch) in _watches)
        {
            _entries[count] = new Libc.PollEntry { Descriptor = descriptor, Events = watch.GetEvents() };
            _polled[count++] = watch;
        }

        fixed (Libc.PollEntry* entries = _entries)
        {
            if (Libc.Poll(entries, (nuint)count, _timeoutMs ?? Timeout.Infinite) < 0 && Libc.Errno != Libc.Eintr)
                throw new BridgeException(BridgeExitCode.InputOutput, $"poll failed: {Libc.Describe(Libc.Errno)}");
        }

        _timeoutMs = null;
        for (var index = 0; index < count; index++)
        {
            // An earlier callback may have closed the descriptor, and its number may already be in use again.
            var entry = _entries[index];
            if (entry.ReturnedEvents != 0 && ReferenceEquals(_watches.GetValueOrDefault(entry.Descriptor), _polled[index]))
                _polled[index].OnReady(entry.ReturnedEvents);
        }
    }

    private sealed record DescriptorWatch(Func<short> GetEvents, Action<short> OnReady);
}
