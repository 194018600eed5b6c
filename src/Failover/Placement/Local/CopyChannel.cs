namespace Membership.Failover.Local;

/// <summary>The orders to one start of a local copy, and the keeper's answers.</summary>
internal sealed class CopyChannel(CopyStatus status)
{
    private ulong _lastNumber = status.LastOrder;

    public CopyStatus Status { get; set; } = status;

    /// <summary>The last order that this daemon has sent, or null.</summary>
    public CopyOrder? LastOrder { get; private set; }

    /// <summary>
    /// The keeper has finished every order, and has observed the copy since. Otherwise <see cref="Status"/> proves nothing.
    /// </summary>
    public bool IsIdle => !Status.IsBusy && Status.LastOrder >= _lastNumber;

    public void Send(CopyOrder order, IFailoverEffects effects)
    {
        (_lastNumber, LastOrder) = (Math.Max(_lastNumber, Status.LastOrder) + 1, order);
        effects.Keeper.Send(CopyOrderCommands.Create(Status.Report.Name, Status.Report.StartNumber, _lastNumber, order));
    }
}
