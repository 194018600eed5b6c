namespace Membership.Failover;

/// <content>The end of this node's daemon, or of its keeper, and what becomes of the resources then: other nodes start them, or they go on here for the next one.</content>
public sealed partial class FailoverNode
{
    private bool _isKeeperLeaving;   // it takes no start, and still stops what it has
    private ulong _returnSaid;       // boot of the daemon before this one, in this view

    /// <summary>This node is about to leave: what it has goes elsewhere first. <see cref="HasReleasedResources"/> tells when it is done.</summary>
    public void BeginLeaving(IFailoverEffects effects)
    {
        _isLeaving = _hasChanged = true;
        Say(new Operation.Leaving(), effects);
    }

    /// <summary>Nothing is left on this machine but what an operator holds.</summary>
    public bool HasReleasedResources => _held.Keys.All(name => _table.Find(name) is { IsHandsOff: true });

    /// <summary>Something here must never run twice: if no daemon comes back, nobody else may start it.</summary>
    public bool HoldsExclusive => _held.Keys.Any(name => _table.Find(name) is { Spec.Exclusive: true, IsHandsOff: false });

    /// <summary>Nothing is left on this machine.</summary>
    public bool HoldsNothing => _held.Count == 0;

    /// <summary>This daemon ends, and the next one goes on with what the keeper has. <see cref="IsRestartAcknowledged"/> tells from when on the keeper may have the time; it counts from before this call. False: nobody would wait for it now, or the others do not know all that the keeper has.</summary>
    /// <param name="time">Until the next one is there; null: without end.</param>
    public bool AnnounceRestart(TimeSpan? time, IFailoverEffects effects)
    {
        if (!_isLive || !_isKeeperKnown || _isKeeperAway || _table.Rules == 0 || _table.CanAbsentAct) return false;
        Say(new Operation.RestartAnnounced((uint)(time?.TotalMilliseconds ?? 0)), effects);
        return true;
    }

    /// <summary>Who could start elsewhere what this node has knows that it goes on here. So it is until the view changes.</summary>
    public bool IsRestartAcknowledged => _isLive && !_isSuspended && _table.IsAwayKnown(_self);

    /// <summary>The keeper is to end for good: nothing starts here any more, and what it has goes elsewhere, stopped by it still.</summary>
    public void OnKeeperLeaving(IFailoverEffects effects)
    {
        _isKeeperLeaving = true;
        Say(_table.Rules > 0 ? new Operation.KeeperLeaving() : new Operation.KeeperChanged(false), effects);
    }

    /// <summary>
    /// The others know what the keeper has, and its lease is that of this daemon from here on, also when its connection is lost again. Then they hear that the longer one of a restart is over: this word leaves with a token, and each token
    /// that comes renews the lease before anything goes out.
    /// </summary>
    private void TakeOver(IFailoverEffects effects)
    {
        effects.KeeperKnown();
        if (_table.OwesReturn(_self) is not { } boot || boot == _returnSaid) return;
        _returnSaid = boot;
        Say(new Operation.RestartLeaseEnded(_self, boot), effects);
    }

    /// <summary>Who is away and does not come back in time is waited for no longer. Each member counts from when it heard of it, or from its own start: later than the keeper does.</summary>
    private IEnumerable<(Operation Word, TimeSpan After)> Returns() =>
        _table.WhoIsAway.Where(static away => away.Value.Milliseconds > 0)
            .Select(static away => ((Operation)new Operation.RestartLeaseEnded(away.Key, away.Value.Incarnation), Replication.ReplicationOptions.GetLeaseExpiryWait(TimeSpan.FromMilliseconds(away.Value.Milliseconds))));
}
