using Membership.KeeperContract;

namespace Membership.Daemon.Keeper;

/// <summary>The keeper's last known status. <see cref="KeeperSession"/> writes it, and any thread may read it.</summary>
/// <remarks>Values are replaced, never modified.</remarks>
internal sealed class KeeperStatus(KeeperLease lease)
{
    private bool _isResponding;

    /// <summary>Whether the keeper is responding, or null if this node has no keeper.</summary>
    public bool? IsResponding => lease.HasPage ? Volatile.Read(ref _isResponding) : null;

    /// <summary>The version that the keeper reported, or null if it is not responding.</summary>
    public string? Version { get; private set; }

    /// <summary>The conflicts with resources on this host that the keeper found in its last scan.</summary>
    public IReadOnlyList<ScanWarning> ScanWarnings { get; set; } = [];

    /// <summary>The keeper's latest watchdog status, or null if it has reported none or is disconnected.</summary>
    public KeeperEvent.WatchdogStatus? Watchdog { get; set; }

    /// <summary>The verdicts of this node's probes, as <see cref="ProbeScheduler"/> has last reported them.</summary>
    public IReadOnlyList<string> ConfirmedProbes { get; set; } = [];

    /// <summary>The connected keeper has failed the handshake, because it is too old.</summary>
    public bool IsRefused
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>The keeper is connected but does not answer pings (see <see cref="KeeperHeartbeat"/>).</summary>
    public bool IsFrozen
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    public void SetResponding(bool isResponding, string? version = null)
    {
        Version = version;
        if (!isResponding) Watchdog = null;
        Volatile.Write(ref _isResponding, isResponding);
    }
}
