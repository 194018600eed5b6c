using Membership.Keeper.Processes;

namespace Membership.Keeper;

/// <summary>An account that probes run under. They share one lookup, so a directory service that hangs blocks only one thread.</summary>
/// <param name="log">Gets the reason why the account cannot be used, once for each reason.</param>
internal sealed class ProbeAccount(string? user, string? group, Action<string> log)
{
    private readonly ProgramAccount _account = new(user, group, environment: null);
    private readonly Lock _gate = new();
    private Task<bool?>? _lookup;
    private string? _loggedError;

    /// <summary>Returns whether the account can be used, or null if the lookup has timed out.</summary>
    public Task<bool?> IsUsableAsync()
    {
        lock (_gate)
        {
            if (_lookup is { IsCompleted: false } or { IsCompletedSuccessfully: true, Result: true }) return _lookup;
            return _lookup = Task.Run(LookUp);
        }
    }

    /// <summary>Does not block once <see cref="IsUsableAsync"/> has returned true.</summary>
    public IReadOnlyList<string> Wrap(IReadOnlyList<string> command) => _account.Wrap(command);

    private bool? LookUp()
    {
        if (_account.FindError() is not { } error) return true;
        if (error != _loggedError) log($"a probe cannot run: {_loggedError = error}");
        return _account.IsLookupPending ? null : false;
    }
}
