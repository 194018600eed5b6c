using Membership.Failover;
using Membership.KeeperContract;

namespace Membership.Daemon.Keeper;

/// <summary>
/// Runs the node's activity probes as keeper scans, and ensures that each is answered once. An instance lasts for one keeper connection and
/// is used only on the ring thread.
/// </summary>
/// <remarks>
/// While the node probes nothing, this requests empty scans. They refresh the keeper's warnings and systemd drop-ins.
/// </remarks>
/// <param name="enqueue">Queues a command for this connection.</param>
internal sealed class KeeperScanClient(Action<KeeperCommand> enqueue)
{
    /// <summary>The interval at which <see cref="OnTick"/> must be called.</summary>
    public static readonly TimeSpan TickInterval = TimeSpan.FromSeconds(5);

    private const int TicksBetweenEmptyScans = 2;

    /// <summary>Longer than the interval at which the node probes units, so that no empty scan falls between those probes.</summary>
    private const int TicksAfterProbe = 4;

    private ulong _lastNumber;
    private bool _isAwaitingResult;
    private KeeperCommand.Scan? _probe;
    private int _ticksUntilScan;

    /// <summary>Whether the keeper has been asked to run a probe and has not answered yet.</summary>
    public bool IsProbeInFlight => _probe is not null;

    /// <summary>Asks the keeper to run a probe, whose targets have been queued just before.</summary>
    public void Request(KeeperCommand.Scan probe)
    {
        _probe = probe;
        SendScan();
    }

    /// <summary>Returns the result of the probe in flight, or null if the scan result is a repeat or belongs to another scan.</summary>
    public ActivityProbeResult? HandleResult(KeeperEvent.ScanResult result)
    {
        if (result.Number != _lastNumber) return null;
        _isAwaitingResult = false;
        if (_probe is not { } probe) return null;
        (_probe, _ticksUntilScan) = (null, TicksAfterProbe);
        return new ActivityProbeResult(probe.Number, result.Inactive ?? [], result.Names);
    }

    /// <summary>Requests an empty scan if one is due.</summary>
    public void OnTick()
    {
        if (--_ticksUntilScan <= 0 && !_isAwaitingResult) SendScan();
    }

    private void SendScan()
    {
        enqueue(new KeeperCommand.Scan(++_lastNumber));
        (_isAwaitingResult, _ticksUntilScan) = (true, TicksBetweenEmptyScans);
    }
}
