using Membership.Failover.Fencing;

namespace Membership.Failover.Local;

/// <summary>Tells the members about this node's fence devices, its watchdog and its waiting locks.</summary>
internal sealed class FencingReporter(LocalContext context, KeeperTracker keeper)
{
    private bool _owesCapabilities;
    private bool _owesStatus;           // the watchdog and the waiting locks
    private bool _isWatchdogReported;   // in this view

    public IReadOnlyList<FenceCapability> Capabilities { get; private set; } = [];

    /// <summary>The watchdog's timeout in milliseconds; 0 if there is no usable watchdog.</summary>
    public uint Watchdog { get; private set; }

    public bool AreLocksWaiting { get; private set; }

    /// <summary>
    /// False while the members, or their disks, rely on a watchdog that is not armed or has a longer timeout than they believe. No
    /// exclusive resource may start here in that time.
    /// </summary>
    public bool IsWatchdogKnown =>
        DoMembersKnowWatchdog && (OwnRecord?.WatchdogChangedAt is not { } changedAt || context.Table.IsDurable(context.Self, changedAt));

    private bool DoMembersKnowWatchdog => OwnRecord is not { Watchdog: > 0 and var known } || (Watchdog > 0 && Watchdog <= known);

    private NodePowerRecord? OwnRecord => context.Table.Fencing.Records.Find(context.Self);

    public void OnWatchdog(TimeSpan timeout)
    {
        // A reset that comes later than the maximum is of no use for a failover.
        var milliseconds = timeout < FencingOperationCodec.WatchdogMax ? (uint)timeout.TotalMilliseconds : 0;
        if (milliseconds != Watchdog) (Watchdog, _owesStatus, context.HasChanged) = (milliseconds, true, true);
    }

    public void OnLocksWait(bool areWaiting)
    {
        if (areWaiting != AreLocksWaiting) (AreLocksWaiting, _owesStatus, context.HasChanged) = (areWaiting, true, true);
    }

    public void OnView(MemberReport ownReport) => (Capabilities, _isWatchdogReported) = (ownReport.Capabilities, false);

    /// <summary>Submits what has changed. At the start of a view, the member report carries the same data.</summary>
    public void Report(IReadOnlyList<FenceCapability> capabilities, IFailoverEffects effects)
    {
        _owesCapabilities |= !capabilities.SequenceEqual(Capabilities);
        Capabilities = capabilities;
        if (!context.IsLive) return;

        // An earlier daemon on this host may have reported a different watchdog.
        _owesStatus |= keeper.State == KeeperState.Answering && !_isWatchdogReported && !DoMembersKnowWatchdog;
        if (_owesCapabilities) effects.Submit(new Operation.FenceCapabilities(capabilities));
        if (_owesStatus)
        {
            effects.Submit(new Operation.WatchdogChanged(Watchdog));
            effects.Submit(new Operation.LocksWaiting(AreLocksWaiting));
        }

        _isWatchdogReported |= _owesStatus;
        _owesCapabilities = _owesStatus = false;
    }
}
