using System.Threading.Channels;
using Membership.Keeper.Scans;
using Membership.KeeperContract;

namespace Membership.Keeper.Runs;

/// <summary>Answers the daemon's scans for resources that run outside the cluster's control, and reports warnings.</summary>
/// <remarks>The methods for the daemon's commands need <see cref="ActiveDaemon.Gate"/>.</remarks>
internal sealed class ScanResponder(
    ActiveDaemon daemon,
    SupervisorDriver driver,
    UnmanagedResourceScanner scanner,
    UnmanagedCopyStopper unmanaged,
    Func<IEnumerable<ScanWarning>> listOtherWarnings)
{
    /// <summary>The maximum number of scans that are running or waiting. Beyond it, a scan covers nothing.</summary>
    private const int PendingScansMax = 4;

    private readonly List<KeeperCommand.AddScanTarget> _scanTargets = [];
    private KeeperEvent.ScanResult? _lastScanResult;   // The latest scan result for this daemon, without the warnings of held resources.
    private int _pendingScanCount;
    private Task _scan = Task.CompletedTask;   // Completes when all pending scans have ended.
    private Task _hostUpdate = Task.CompletedTask;

    /// <summary>Undoes the changes to the host. Called on a permanent shutdown, after the resources have been handed over.</summary>
    public async Task RestoreHostAsync()
    {
        await _scan;
        await _hostUpdate;
        await scanner.RestoreHostAsync();
    }

    /// <summary>Forgets the previous daemon's targets and results.</summary>
    public void Reset()
    {
        _scanTargets.Clear();
        _lastScanResult = null;
    }

    public void AddTarget(KeeperCommand.AddScanTarget target)
    {
        if (_scanTargets.Count < KeeperDirectory.ResourcesMax) _scanTargets.Add(target);
    }

    /// <summary>Probes one resource after the pending scans, even if the keeper holds it. Thread-safe.</summary>
    public Task<ScannedState> ProbeAsync(KeeperCommand.AddScanTarget target)
    {
        lock (daemon.Gate)
        {
            var probe = _scan.ContinueWith(_ => scanner.ProbeAsync(target), TaskScheduler.Default).Unwrap();
            _scan = probe;
            return probe;
        }
    }

    public void QueueScan(ulong number, ChannelWriter<KeeperEvent> requester)
    {
        KeeperCommand.AddScanTarget[] requested = [.. _scanTargets];
        _scanTargets.Clear();
        if (_pendingScanCount >= PendingScansMax)
        {
            SendScanResult(new KeeperEvent.ScanResult(number, [], _lastScanResult?.Remarks, []));
            return;
        }

        _pendingScanCount++;
        var previous = _scan;
        _scan = Task.Run(async () =>
        {
            await previous.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await ScanAndRespondAsync(number, requested, requester);
        });
        _scan.LogOnFailure("the scan for unmanaged resources");
    }

    private async Task ScanAndRespondAsync(ulong number, KeeperCommand.AddScanTarget[] requested, ChannelWriter<KeeperEvent> requester)
    {
        List<(KeeperCommand.AddScanTarget Resource, ulong LatestRun)> targets;
        KeeperCommand.AddScanTarget[] held;
        Dictionary<string, Task> endedStops = [];
        lock (daemon.Gate)
        {
            targets =
                [.. requested.Where(each => !IsHeld(each.Name)).Select(each => (each, GetLatestRun(each.Name)))];
            foreach (var (name, _, _) in requested)
            {
                if (unmanaged.WaitAsync(name) is { IsCompleted: true } stop) endedStops[name] = stop;
            }

            held =
            [
                .. driver.Executors.Select(static each => each.Run.Record)
                    .Select(static record => new KeeperCommand.AddScanTarget(record.Name, record.Type, record.Settings)),
            ];
        }

        ScanFindings? findings = null;
        try
        {
            lock (daemon.Gate)
            {
                if (!daemon.Uses(requester)) return;
            }

            findings = await scanner.ScanAsync([.. targets.Select(static each => each.Resource)], held);

            // A status may say "stopped" while the stop action is still releasing the storage.
            var states = findings.States.ToDictionary(
                static each => each.Key,
                each => endedStops.GetValueOrDefault(each.Key) == unmanaged.WaitAsync(each.Key) ? each.Value : ScannedState.Active);
            findings = findings with { States = states };
        }
        finally
        {
            lock (daemon.Gate)
            {
                _pendingScanCount--;
                // The result belongs to its connection: another daemon may use the same number for a later request.
                if (daemon.Uses(requester)) SendScanResult(_lastScanResult = CreateScanResult(number, targets, findings));
            }
        }

        if (!_hostUpdate.IsCompleted) return;   // The previous update is still running. The next scan catches up.
        _hostUpdate = Task.Run(() => scanner.UpdateHostAsync([.. requested, .. held]));
        _hostUpdate.LogOnFailure("adapting the host to the resources");
    }

    /// <param name="targets">The scanned resources, each with the ID of its latest run when the scan began.</param>
    /// <param name="findings">Null if the scan failed, in which case the result covers nothing.</param>
    private KeeperEvent.ScanResult CreateScanResult(
        ulong number, List<(KeeperCommand.AddScanTarget Resource, ulong LatestRun)> targets, ScanFindings? findings)
    {
        // Skip resources that were started during the scan: it may have seen the keeper's own instance.
        var names = targets
            .Where(each => !IsHeld(each.Resource.Name) && GetLatestRun(each.Resource.Name) == each.LatestRun)
            .Select(static each => each.Resource.Name)
            .ToLookup(name => findings?.States.GetValueOrDefault(name) ?? ScannedState.Unknown);
        return new KeeperEvent.ScanResult(
            number, [.. names[ScannedState.Active]], findings?.Warnings ?? _lastScanResult?.Remarks, [.. names[ScannedState.Inactive]]);
    }

    /// <summary>
    /// Reports a new warning without waiting for the next scan. During an address conflict, client traffic is already being misdirected.
    /// </summary>
    public void ReportWarnings()
    {
        lock (daemon.Gate)
        {
            if (_lastScanResult is { } last)
                SendScanResult(last with { Names = [.. last.Names.Where(name => !IsHeld(name))], Inactive = null });
            else SendScanResult(new KeeperEvent.ScanResult(0, []));
        }
    }

    private bool IsHeld(string name) => driver.Executors.Any(each => each.Run.Record.Name == name);

    private ulong GetLatestRun(string name) => driver.Query(core => core.GetLatestRun(name));

    private void SendScanResult(KeeperEvent.ScanResult result) =>
        daemon.Send(result with
        {
            Remarks =
            [
                .. result.Remarks ?? [],
                .. driver.Executors.SelectMany(static each => each.ListWarnings()),
                .. listOtherWarnings(),
            ],
        });
}
