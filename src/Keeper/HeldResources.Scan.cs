using System.Threading.Channels;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper;

/// <content>Scans this node for resources that run outside the cluster's control, and for conflicts with held resources.</content>
internal sealed partial class HeldResources
{
    /// <summary>The maximum number of scans that are running or waiting. Beyond it, a scan covers nothing.</summary>
    private const int PendingScansMax = 4;

    private readonly List<KeeperCommand.AddScanTarget> _scanTargets = [];
    private KeeperEvent.ScanResult? _lastScanResult;   // The latest scan result for this daemon, without the warnings of held resources.
    private int _pendingScanCount;
    private Task _scan = Task.CompletedTask;   // Completes when all pending scans have ended.
    private Task _dropInUpdate = Task.CompletedTask;

    /// <summary>Removes the keeper's systemd drop-ins. Called on a permanent shutdown, after the resources have been handed over.</summary>
    public async Task RemoveDropInsAsync()
    {
        await _scan;
        await _dropInUpdate;
        await scanner.RemoveDropInsAsync();
    }

    private void QueueScan(ulong number, ChannelWriter<KeeperEvent> requester)
    {
        KeeperCommand.AddScanTarget[] requested = [.. _scanTargets];
        _scanTargets.Clear();
        if (_pendingScanCount >= PendingScansMax)
        {
            // An older daemon would read the empty result as "nothing is running".
            if (_daemonSupportsMaintenance) SendScanResult(new KeeperEvent.ScanResult(number, [], _lastScanResult?.Remarks, []));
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
        List<(KeeperCommand.AddScanTarget Resource, ulong LatestHold)> targets;
        KeeperCommand.AddScanTarget[] held;
        lock (_gate)
        {
            targets = [.. requested.Where(each => !IsHeld(each.Name)).Select(each => (each, _latestHoldIds.GetValueOrDefault(each.Name)))];
            held =
            [
                .. _supervisors.Select(static supervisor =>
                    new KeeperCommand.AddScanTarget(supervisor.Record.Name, supervisor.Record.Type, supervisor.Record.Settings)),
            ];
        }

        ScanFindings? findings = null;
        try
        {
            if (!IsActiveDaemon(requester)) return;
            findings = await scanner.ScanAsync([.. targets.Select(static each => each.Resource)], held);
        }
        finally
        {
            lock (_gate)
            {
                _pendingScanCount--;
                // The result belongs to its connection: another daemon may use the same number for a later request.
                if (requester == _daemonEvents) SendScanResult(_lastScanResult = CreateScanResult(number, targets, findings));
            }
        }

        if (!_dropInUpdate.IsCompleted) return;   // The previous systemd update is still running. The next scan catches up.
        _dropInUpdate = Task.Run(() => scanner.UpdateDropInsAsync([.. requested, .. held]));
        _dropInUpdate.LogOnFailure("updating the systemd drop-ins");
    }

    /// <param name="targets">The scanned resources, each with the ID of its latest hold when the scan began.</param>
    /// <param name="findings">Null if the scan failed, in which case the result covers nothing.</param>
    private KeeperEvent.ScanResult CreateScanResult(
        ulong number, List<(KeeperCommand.AddScanTarget Resource, ulong LatestHold)> targets, ScanFindings? findings)
    {
        // Skip resources that were started during the scan: it may have seen the keeper's own instance.
        var names = targets
            .Where(each => !IsHeld(each.Resource.Name) && _latestHoldIds.GetValueOrDefault(each.Resource.Name) == each.LatestHold)
            .Select(static each => each.Resource.Name)
            .ToLookup(name => findings?.States.GetValueOrDefault(name) ?? ScannedState.Unknown);
        return new KeeperEvent.ScanResult(
            number, [.. names[ScannedState.Active]], findings?.Warnings ?? _lastScanResult?.Remarks, [.. names[ScannedState.Inactive]]);
    }

    /// <summary>
    /// Reports a new warning without waiting for the next scan. During an address conflict, client traffic is already being misdirected.
    /// </summary>
    private void ReportWarnings()
    {
        lock (_gate)
        {
            if (_lastScanResult is { } last)
                SendScanResult(last with { Names = [.. last.Names.Where(name => !IsHeld(name))], Inactive = null });
            else if (_daemonSupportsMaintenance) SendScanResult(new KeeperEvent.ScanResult(0, []));
        }
    }

    private void SendScanResult(KeeperEvent.ScanResult result) =>
        SendEvent(result with
        {
            Remarks =
            [
                .. result.Remarks ?? [],
                .. _supervisors.Select(static each => each.ConflictWarning).OfType<ScanWarning>(),
                .. ocf.Warnings.GetAll(),
                .. routers.Warnings,
            ],
        });

    private bool IsHeld(string name) => _supervisors.Any(supervisor => supervisor.Record.Name == name);
}
