using System.Collections.Concurrent;
using Membership.Keeper.Ocf;
using Membership.KeeperContract;

namespace Membership.Keeper.Hooks;

/// <summary>
/// The latest <c>stopped</c> or <c>faulted</c> command of each hook with <c>wait: false</c>. When this node gets the hook at once, as after
/// a pause, that command must not finish after the next one and undo it. Thread-safe.
/// </summary>
/// <param name="file">The start times of the running commands. The next keeper cannot see them exit, so it waits the whole time.</param>
internal sealed class DetachedStops(TimeProvider time, BootScopedFile<Dictionary<string, long>>? file = null)
{
    /// <summary>Counted from the start of the command, which may never exit and is never killed.</summary>
    public static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<string, (Task Exited, long StartedAt)> _latest = new(
        (file?.Read() ?? []).Where(each => time.GetElapsedTime(each.Value) < WaitMax)
            .Select(static each => KeyValuePair.Create(each.Key, (new TaskCompletionSource().Task, each.Value))),
        StringComparer.Ordinal);

    private readonly Lock _saving = new();

    public void Add(string hook, Task exited)
    {
        _latest[hook] = (exited, time.GetTimestamp());
        SaveUntilExitAsync(exited).LogOnFailure($"recording a command of {hook}");
    }

    /// <summary>Waits for the hook's latest command. Returns false if that is still running after <see cref="WaitMax"/>.</summary>
    public async Task<bool> WaitAsync(string hook, CancellationToken cancellationToken)
    {
        if (!_latest.TryGetValue(hook, out var stop)) return true;
        if (WaitMax - time.GetElapsedTime(stop.StartedAt) is { Ticks: > 0 } left)
            await stop.Exited.WaitAsync(left, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        return stop.Exited.IsCompleted;
    }

    private async Task SaveUntilExitAsync(Task exited)
    {
        Save();
        await exited.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Save();
    }

    private void Save()
    {
        lock (_saving)
            file?.Write(_latest.Where(static each => !each.Value.Exited.IsCompleted)
                .ToDictionary(static each => each.Key, static each => each.Value.StartedAt));
    }
}
