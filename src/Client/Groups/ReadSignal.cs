using System.Threading.Tasks.Sources;

namespace Membership.Client;

/// <summary>
/// An auto-reset signal that wakes a group's single reader, either inline or on the thread pool. If no one is waiting, it completes the
/// next wait.
/// </summary>
internal sealed class ReadSignal : IValueTaskSource
{
    private readonly Lock _gate = new();
    private ManualResetValueTaskSourceCore<bool> _core;
    private bool _isRaised;
    private bool _isWaiting;

    public ValueTask WaitAsync()
    {
        lock (_gate)
        {
            if (_isRaised)
            {
                _isRaised = false;
                return ValueTask.CompletedTask;
            }
            _core.Reset();
            _isWaiting = true;
            return new ValueTask(this, _core.Version);
        }
    }

    public void Raise(bool inline)
    {
        lock (_gate)
        {
            _isRaised = !_isWaiting;
            if (!_isWaiting) return;
            _isWaiting = false;
        }
        _core.RunContinuationsAsynchronously = !inline;
        _core.SetResult(true);
    }

    void IValueTaskSource.GetResult(short token) => _core.GetResult(token);

    ValueTaskSourceStatus IValueTaskSource.GetStatus(short token) => _core.GetStatus(token);

    void IValueTaskSource.OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _core.OnCompleted(continuation, state, token, flags);
}
