using Membership.KeeperContract;

namespace Membership.Keeper;

/// <content>Scans this node for resources that run outside the cluster's control, and for conflicts with held resources.</content>
internal sealed partial class HeldResources
{
    private readonly List<KeeperCommand.AddScanTarget> _scanTargets = [];
    private KeeperEvent.ScanResult? _lastScanResult;   // The latest scan result for this daemon, without the warnings of held resources.
    private Task _scan = Task.CompletedTask;
    private Task _dropInUpdate = Task.CompletedTask;

    /// <summary>Removes the keeper's systemd drop-ins. Called on a permanent shutdown, after the resources have been handed over.</summary>
    public async Task RemoveDropInsAsync()
    {
        await _scan;
        await _dropInUpdate;
        await scanner.RemoveDropInsAsync();
    }

    private void StartUnmanagedScan(ulong number)
    {
        KeeperCommand.AddScanTarget[] all = [.. _scanTargets];
        _scanTargets.Clear();
        if (!_scan.IsCompleted) return;
        _scan = Task.Run(() => ScanForUnmanagedAsync(number, all));
        _scan.LogOnFailure("the scan for unmanaged resources");
    }

    private async Task ScanForUnmanagedAsync(ulong number, KeeperCommand.AddScanTarget[] all)
    {
        try
        {
            var targets = all.Where(each => !IsHeld(each.Name))
                .Select(each => (Resource: each, Latest: GetLatestHoldId(each.Name)))
                .ToList();
            KeeperCommand.AddScanTarget[] held =
            [
                .. _supervisors.Select(static supervisor =>
                    new KeeperCommand.AddScanTarget(supervisor.Record.Name, supervisor.Record.Type, supervisor.Record.Settings)),
            ];
            var (seen, warnings) = await scanner.ScanAsync([.. targets.Select(static each => each.Resource)], held);
            lock (_gate)
            {
                // Skip resources that were started or stopped during the scan: it may have seen the keeper's own instance.
                var names = targets
                    .Where(each =>
                        seen.Contains(each.Resource.Name) && !IsHeld(each.Resource.Name)
                        && _latestHoldIds.GetValueOrDefault(each.Resource.Name) == each.Latest)
                    .Select(static each => each.Resource.Name);
                _lastScanResult = new KeeperEvent.ScanResult(number, [.. names], warnings);
                SendScanResult();
            }

            if (!_dropInUpdate.IsCompleted) return;   // The previous systemd update is still running. The next scan catches up.
            _dropInUpdate = Task.Run(() => scanner.UpdateDropInsAsync([.. all, .. held]));
            _dropInUpdate.LogOnFailure("updating the systemd drop-ins");
        }
        catch (ResourceException e)
        {
            log.WriteLine($"cannot scan for unmanaged resources: {e.Message}");
        }
    }

    /// <summary>
    /// Reports an address conflict immediately, without waiting for the next scan, because client traffic is already being misdirected.
    /// </summary>
    private void ReportAddressConflicts()
    {
        lock (_gate) SendScanResult();
    }

    private void SendScanResult()
    {
        // This keeper always sets Remarks.
        if (_lastScanResult is { } seen)
            SendEvent(seen with
            {
                Names = [.. seen.Names.Where(name => !IsHeld(name))],
                Remarks = [.. seen.Remarks!, .. _supervisors.Select(static supervisor => supervisor.ConflictWarning).OfType<ScanWarning>()],
            });
    }

    private ulong GetLatestHoldId(string name)
    {
        lock (_gate) return _latestHoldIds.GetValueOrDefault(name);
    }

    private bool IsHeld(string name) => _supervisors.Any(supervisor => supervisor.Record.Name == name);
}
