using System.Collections.Concurrent;
using System.Threading.Channels;
using Membership.KeeperContract;

namespace Membership.Keeper.Readiness;

/// <summary>Tells the daemon which of its resources could not start on this node. An instance lasts for one daemon connection.</summary>
/// <param name="events">The connection's event queue.</param>
internal sealed class ReadinessMonitor(
    PrerequisiteChecker checker, WatchedAddresses addresses, ChannelWriter<KeeperEvent> events, TimeProvider time) : IAsyncDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    /// <summary>The pause before a round that a change has caused. Changes of an interface come in bursts.</summary>
    private static readonly TimeSpan ChangePause = TimeSpan.FromMilliseconds(100);

    /// <summary>How long a round waits for the file systems. After that, it reports the previous findings about files.</summary>
    private static readonly TimeSpan FileTimeout = TimeSpan.FromMilliseconds(200);

    /// <summary>How long a single check waits. A resource without a result by then is not reported.</summary>
    private static readonly TimeSpan CheckTimeout = TimeSpan.FromSeconds(3);

    private List<KeeperCommand.AddReadinessTarget> _added = [];
    private CancellationTokenSource? _stop;
    private Task _watching = Task.CompletedTask;

    public void AddTarget(KeeperCommand.AddReadinessTarget target)
    {
        if (_added.Count < KeeperDirectory.ResourcesMax) _added.Add(target);
    }

    /// <summary>Replaces the watched resources with those that were added since the last call.</summary>
    public async Task WatchAddedTargetsAsync()
    {
        await DisposeAsync();
        addresses.Watch(_added);
        (var checks, _added, _stop) = (_added.ConvertAll(CreateCheck), [], new CancellationTokenSource());
        foreach (var check in checks) check.OnWatched?.Invoke();
        var stopped = _stop.Token;
        _watching = Task.Run(() => WatchAsync(checks, stopped), CancellationToken.None);
        _watching.LogOnFailure("checking whether resources could start");
    }

    /// <summary>Reports once on the resources that were added since the last call.</summary>
    public async Task CheckAddedTargetsAsync()
    {
        (var targets, var checks, _added) = (_added, _added.ConvertAll(CreateCheck), []);
        ConcurrentQueue<NotReadyResource> found = [];
        using var limit = new CancellationTokenSource(CheckTimeout, time);
        var expired = limit.Token;

        // The checks that can hang come last, and at most one thread waits for them.
        var checking = Task.Run(async () =>
        {
            foreach (var check in checks.OrderBy(static each => each.ReadsFiles).TakeWhile(_ => !expired.IsCancellationRequested))
            {
                if (check.RefreshAsync is { } refresh) await refresh();
                if (check.FindFault() is { } cause) found.Enqueue(new NotReadyResource(check.Name, cause));
            }

            var unreported = targets.ExceptBy(found.Select(static each => each.Name), static target => target.Name);
            foreach (var target in unreported.TakeWhile(_ => !expired.IsCancellationRequested).Where(PrerequisiteChecker.LacksAccount))
                found.Enqueue(new NotReadyResource(target.Name, NotReadyCause.AccountMissing));
        });
        checking.LogOnFailure("checking whether proposed resources could start");
        await checking.WaitAsync(expired).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        events.TryWrite(new KeeperEvent.Readiness([.. found]));
    }

    public async ValueTask DisposeAsync()
    {
        if (_stop is null) return;
        await _stop.CancelAsync();
        await _watching.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);   // LogOnFailure has reported any error
        _stop.Dispose();
        _stop = null;
    }

    private static NotReadyResource[] Run(List<PrerequisiteCheck> checks, bool readingFiles) =>
    [
        .. from check in checks
           where check.ReadsFiles == readingFiles
           let fault = check.FindFault()
           where fault is not null
           let cause = fault is NotReadyCause.HealthCommandMissing ? NotReadyCause.ProgramMissing : fault.Value
           select new NotReadyResource(check.Name, cause),
    ];

    private PrerequisiteCheck CreateCheck(KeeperCommand.AddReadinessTarget target) =>
        checker.CreateCheck(target) ?? new PrerequisiteCheck(target.Name, ReadsFiles: false, static () => null);

    private NotReadyResource[] CheckFiles(List<PrerequisiteCheck> checks) =>
        checks.Count > 0 && checker.FindCommonFault() is { } fault
            ? [.. checks.Select(check => new NotReadyResource(check.Name, fault))]
            : Run(checks, readingFiles: true);

    private async Task WatchAsync(List<PrerequisiteCheck> checks, CancellationToken stopped)
    {
        NotReadyResource[]? reported = null;
        NotReadyResource[] files = [];
        Task<NotReadyResource[]>? reading = null;
        while (!stopped.IsCancellationRequested)
        {
            Task[] changes =
                [addresses.NextChange, .. checks.Select(static check => check.GetNextChange?.Invoke()).OfType<Task>().Distinct()];

            // At most one thread waits for a hung file system.
            reading ??= Task.Run(() => CheckFiles(checks), CancellationToken.None);
            await ((Task)reading.WaitAsync(FileTimeout, time, stopped)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (reading.IsCompleted) (files, reading) = (await reading, null);

            NotReadyResource[] current =
                [.. files.UnionBy(Run(checks, readingFiles: false).Concat(addresses.ListFailing()), static each => each.Name)];
            if (reported?.SequenceEqual(current) != true && events.TryWrite(new KeeperEvent.Readiness(current))) reported = current;
            var interval = Task.Delay(Interval, time, stopped);
            if (await Task.WhenAny([interval, .. changes]) != interval)
                await Task.Delay(ChangePause, time, stopped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
