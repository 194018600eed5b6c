using Membership.Failover;
using Membership.KeeperContract;

namespace Membership.Daemon.Resources;

/// <summary>
/// Runs the node's activity probes as keeper scans, and ensures that each is answered once. An instance lasts for one keeper connection and
/// is used only on the ring thread.
/// </summary>
/// <remarks>
/// While the node probes nothing, this requests empty scans. They refresh the keeper's warnings and systemd drop-ins, and show that the
/// keeper is not frozen.
/// </remarks>
/// <param name="keeper">The keeper's initial report, which states what it supports.</param>
/// <param name="lastNumber">
/// The number after which scans are numbered. It must exceed those of earlier connections, whose results an older keeper may send here.
/// </param>
/// <param name="enqueue">Queues a command for this connection.</param>
internal sealed class KeeperScanClient(KeeperEvent.Inventory keeper, ulong lastNumber, Action<KeeperCommand> enqueue)
{
    /// <summary>The interval at which <see cref="OnTick"/> must be called.</summary>
    public static readonly TimeSpan TickInterval = TimeSpan.FromSeconds(5);

    private const int TicksBetweenEmptyScans = 2;

    /// <summary>Longer than the interval at which the node probes units, so that no empty scan falls between those probes.</summary>
    private const int TicksAfterProbe = 4;

    private ulong _lastNumber = lastNumber;
    private bool _isAwaitingResult;
    private ActivityProbe? _probe;
    private int _ticksUntilScan;

    /// <summary>Whether the keeper has been asked to run a probe and has not answered yet.</summary>
    public bool IsProbeInFlight => _probe is not null && CanScan;

    private bool CanScan => keeper.Version is not null;

    /// <summary>Asks the keeper to run a probe.</summary>
    public void Request(ActivityProbe probe)
    {
        _probe = probe;
        _lastNumber++;
        SendScan();
    }

    /// <summary>Returns the result of the probe in flight, or null if the scan result is a repeat or belongs to another scan.</summary>
    public ActivityProbeResult? HandleResult(KeeperEvent.ScanResult result)
    {
        if (result.Number != _lastNumber) return null;
        _isAwaitingResult = false;
        return Complete(result.Inactive ?? [], result.Names);
    }

    /// <summary>Requests a scan if one is due. Returns an empty result for the pending probe if the keeper is too old to scan.</summary>
    public ActivityProbeResult? OnTick()
    {
        if (!CanScan) return Complete([], []);
        // An older keeper drops a request while it is still scanning, so the request is repeated.
        if (--_ticksUntilScan > 0 || (_isAwaitingResult && keeper.ReportsInactive)) return null;
        if (_probe is null) _lastNumber++;
        SendScan();
        return null;
    }

    private ActivityProbeResult? Complete(IReadOnlyList<string> inactive, IReadOnlyList<string> active)
    {
        if (_probe is not { } probe) return null;
        _probe = null;
        _ticksUntilScan = TicksAfterProbe;
        return new ActivityProbeResult(probe.Number, inactive, active);
    }

    private void SendScan()
    {
        if (!CanScan) return;
        foreach (var spec in _probe?.Resources ?? []) enqueue(new KeeperCommand.AddScanTarget(spec.Name, spec.Type, spec.Settings));
        enqueue(new KeeperCommand.Scan(_lastNumber));
        (_isAwaitingResult, _ticksUntilScan) = (true, TicksBetweenEmptyScans);
    }
}
