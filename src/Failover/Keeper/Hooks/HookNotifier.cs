using Membership.Keeper.Ocf;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Hooks;

/// <summary>
/// Orders the commands of the hooks with <c>wait: false</c>, and runs those for a node that does not have the hook. Thread-safe.
/// </summary>
internal sealed class HookNotifier(KeeperServices services)
{
    private readonly Lock _gate = new();
    private readonly DetachedStops _stops = new(
        services.Time,
        new(Path.Join(services.Directory, "stops.json"), static () => BootScopedJsonContext.Default.HookStops, services.Log));
    private readonly Dictionary<string, Reported> _reported = new(StringComparer.Ordinal);
    private readonly HashSet<string> _held = new(StringComparer.Ordinal);
    private readonly BootScopedFile<Dictionary<string, bool>> _file =
        new(Path.Join(services.Directory, "hooks.json"), static () => BootScopedJsonContext.Default.FaultedHooks, services.Log);

    /// <summary>For each hook that has announced a condition in this boot, whether that was a fault.</summary>
    private Dictionary<string, bool> Announced => field ??= _file.Read() ?? [];

    /// <summary>Takes the daemon's report, and runs the command that is due in the background.</summary>
    public void SetCondition(KeeperCommand.SetHookCondition report)
    {
        void Log(string text) => services.Log.WriteLine($"{report.Name}: {text}");
        try
        {
            var commands = new HookCommands(report.Name, report.Settings, services.Children, services.HookFailures, Log);
            lock (_gate) _reported[report.Name] = new Reported(report.Condition, commands);
            AnnounceInBackground(report.Name);
        }
        catch (ResourceException e)
        {
            Log(e.Message);
        }
    }

    /// <summary>Ends the commands for a standby, until <see cref="Release"/>.</summary>
    public void Hold(string hook)
    {
        lock (_gate) _held.Add(hook);
    }

    /// <inheritdoc cref="DetachedStops.WaitAsync"/>
    public Task<bool> WaitAsync(string hook, CancellationToken cancellationToken) => _stops.WaitAsync(hook, cancellationToken);

    /// <param name="commands">Null if the run has not started, so that there is no release to announce.</param>
    public void Release(string hook, HookCommands? commands)
    {
        Action? start;
        lock (_gate)
        {
            _held.Remove(hook);
            var isFaulted = _reported.GetValueOrDefault(hook)?.Condition == HookCondition.Faulted;
            start = commands is null ? null : Reserve(hook, commands, isFaulted);
        }

        if (start is null) AnnounceInBackground(hook);
        else start();
    }

    private void AnnounceInBackground(string hook) => AnnounceAsync(hook).LogOnFailure($"running a command of {hook}");

    private async Task AnnounceAsync(string hook)
    {
        Reported? reported;
        lock (_gate) reported = _reported.GetValueOrDefault(hook);
        if (reported is null) return;
        await ((Task)_stops.WaitAsync(hook, CancellationToken.None)).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        Action start;
        lock (_gate)
        {
            var settings = reported.Commands.Settings;
            if (_held.Contains(hook) || !ReferenceEquals(reported, _reported[hook])) return;
            var isFaulted = reported.Condition == HookCondition.Faulted;
            if (IsAnnounced(hook, isFaulted) || !(isFaulted || reported.Condition == HookCondition.Standby)) return;
            if (isFaulted ? settings.Faulted is null : !settings.OnStandby)
            {
                Record(hook, isFaulted);
                return;
            }

            start = Reserve(hook, reported.Commands, isFaulted);
        }

        start();
    }

    /// <summary>Records a command as running. The result starts it, and is called without the lock, because that can block.</summary>
    private Action Reserve(string hook, HookCommands commands, bool isFaulted)
    {
        if (commands.Settings.NotifiesStandby()) Record(hook, isFaulted);
        var exited = new TaskCompletionSource<Task>();
        _stops.Add(hook, exited.Task.Unwrap());
        return () =>
        {
            var kind = isFaulted && commands.Settings.Faulted is not null ? HookEvent.Faulted : HookEvent.Stopped;
            var running = commands.RunDetachedAsync(kind);
            running.LogOnFailure($"waiting for a command of {hook}");
            exited.SetResult(running);
        };
    }

    private bool IsAnnounced(string hook, bool isFaulted) => Announced.TryGetValue(hook, out var wasFaulted) && wasFaulted == isFaulted;

    private void Record(string hook, bool isFaulted)
    {
        if (IsAnnounced(hook, isFaulted)) return;
        Announced[hook] = isFaulted;
        _file.Write(Announced);
    }

    private sealed record Reported(HookCondition Condition, HookCommands Commands);
}
