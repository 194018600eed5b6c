using Membership.KeeperContract;

namespace Membership.Keeper.Hooks;

/// <summary>The hooks whose latest command on this node has failed. Thread-safe.</summary>
internal sealed class HookFailures(TimeProvider time)
{
    /// <summary>How long the failure of a command on a standby is reported, because no later command may ever run here.</summary>
    private static readonly TimeSpan StoppedFailureLifetime = TimeSpan.FromMinutes(10);

    private readonly Lock _gate = new();
    private readonly SortedDictionary<string, Command> _latest = new(StringComparer.Ordinal);

    public event Action? Changed;

    public IReadOnlyList<ScanWarning> Warnings
    {
        get
        {
            lock (_gate) return [.. _latest.Values.Select(static command => command.Failure).OfType<ScanWarning>()];
        }
    }

    /// <summary>Forgets the hook's earlier failure. Returns the function that reports a failure of the command that begins now.</summary>
    public Action<string> Begin(string hook, HookEvent what)
    {
        var isStarted = what == HookEvent.Started;
        var key = isStarted ? "started" : what == HookEvent.Stopped ? "stopped" : "faulted";
        var command = new Command();
        Command? earlier;
        lock (_gate)
        {
            earlier = _latest.GetValueOrDefault(hook);
            _latest[hook] = command;
        }

        if (earlier?.Failure is not null) Changed?.Invoke();
        return text =>
        {
            SetFailure(command, new ScanWarning(
                hook, "hook-failed", SingleLineText.Sanitize($"its {key} command failed: {text}"),
                isStarted ? $"mbr resource restart {hook}" : ""));
            if (!isStarted) ExpireAsync(command).LogOnFailure($"reporting the failure of {hook}");
        };
    }

    private async Task ExpireAsync(Command command)
    {
        await Task.Delay(StoppedFailureLifetime, time);
        SetFailure(command, null);
    }

    private void SetFailure(Command command, ScanWarning? failure)
    {
        lock (_gate) command.Failure = failure;
        Changed?.Invoke();
    }

    private sealed class Command
    {
        public ScanWarning? Failure { get; set; }
    }
}
