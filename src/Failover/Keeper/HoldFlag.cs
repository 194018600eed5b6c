namespace Membership.Keeper;

/// <summary>Whether an operator has put a resource on hold. The keeper then reports failures without acting on them.</summary>
/// <remarks>Any thread may read. Only one thread at a time may call <see cref="Set"/>.</remarks>
internal sealed class HoldFlag(bool isSet)
{
    private volatile State _state = new(isSet);

    public bool IsSet => _state.IsSet;

    /// <summary>Completes when the flag next changes.</summary>
    public Task NextChange => _state.Replaced.Task;

    /// <summary>Sets or clears the flag. Returns false if it already had this value.</summary>
    public bool Set(bool value)
    {
        var previous = _state;
        if (previous.IsSet == value) return false;
        _state = new State(value);
        previous.Replaced.SetResult();
        return true;
    }

    private sealed record State(bool IsSet)
    {
        public TaskCompletionSource Replaced { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
