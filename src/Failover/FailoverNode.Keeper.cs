namespace Membership.Failover;

/// <content>What the keeper of this machine says, and what it is told to do.</content>
public sealed partial class FailoverNode
{
    /// <summary>The keeper answers, and has this.</summary>
    public void OnKeeper(IReadOnlyList<HeldResource> held, IFailoverEffects effects)
    {
        var kept = held.Select(static resource => (resource.Name, resource.StartNumber)).ToHashSet();
        foreach (var (name, local) in _held.ToArray())
        {
            if (kept.Contains((name, local.StartNumber))) continue;
            _held.Remove(name);
            Say(new Operation.Ended(name, local.StartNumber, false, true, "the keeper does not have it any more"), effects);
        }

        foreach (var resource in held)
        {
            NoteStart(resource.Name, resource.StartNumber);
            _held[resource.Name] = new Local(resource.StartNumber, resource.Runs, false, resource.IsExclusive);
            if (_troubles.Remove(resource.Name) && resource.Runs) Say(new Operation.Runs(resource.Name, resource.StartNumber), effects);   // what is still wrong it says next
        }

        if (_keeper != KeeperState.Answering || _isKeeperLeaving) Say(_table.Rules > 0 ? new Operation.KeeperAnswers(Held) : new Operation.KeeperChanged(true), effects);
        (_keeper, _isKeeperAway, _isKeeperLeaving, _hasChanged) = (KeeperState.Answering, false, false, true);
    }

    /// <summary>The connection to the keeper is over. It gets no order before it has said what it has: else one that comes to it after that word would seem to be lost, and be carried out.</summary>
    public void OnKeeperLost() => _isKeeperAway = true;

    /// <summary>The keeper has not answered for so long that nothing can be left to it.</summary>
    public void OnKeeperGone(IFailoverEffects effects)
    {
        if (_keeper != KeeperState.None) Say(new Operation.KeeperChanged(false), effects);
        _keeper = KeeperState.None;
    }

    /// <summary>The keeper has it running.</summary>
    public void OnStarted(string name, ulong startNumber, IFailoverEffects effects)
    {
        var isKnown = _held.TryGetValue(name, out var local);
        if (isKnown && local.StartNumber > startNumber) return;

        // What the table does not give this node any more, because the order to start it was overtaken, is stopped again.
        NoteStart(name, startNumber);
        _troubles.Remove(name);
        _possible.Remove(name);
        _held[name] = isKnown && local.StartNumber == startNumber ? local with { Runs = true } : new Local(startNumber, true, false);
        _hasChanged = true;
        Say(new Operation.Runs(name, startNumber), effects);
    }

    /// <summary>Nothing of it is left on this machine.</summary>
    public void OnEnded(Operation.Ended ended, IFailoverEffects effects)
    {
        NoteStart(ended.Name, ended.StartNumber);
        if (_held.TryGetValue(ended.Name, out var local) && local.StartNumber == ended.StartNumber) _held.Remove(ended.Name);
        _troubles.Remove(ended.Name);
        _possible.Remove(ended.Name);
        Say(ended, effects);
        _hasChanged = true;
    }

    private void NoteKnown(Operation own)
    {
        _isKeeperKnown |= own is Operation.KeeperAnswers && _table.Rules > 0;
        _isKnownWhenEmpty |= own is Operation.KeeperChanged { IsThere: true } && _table.Rules == 0;
    }

    /// <summary>Starts what this node was given and its keeper does not know. What was taken back before it could start is stopped all the same: the others wait for the word that nothing is left.</summary>
    private void Order(LegacyResourceEntry entry, IFailoverEffects effects)
    {
        var name = entry.Spec.Name;
        if (entry.Owner != _self || (entry.LegacyPhase == LegacyPhase.Starting && MustWait(entry))) return;
        var last = _lastStarts.GetValueOrDefault(name);
        if (entry.StartNumber < last) Refuse(entry, last, effects);
        if (entry.StartNumber == last) TellExclusive(entry, effects);
        if (entry.StartNumber <= last) return;
        NoteStart(name, entry.StartNumber);
        _held[name] = new Local(entry.StartNumber, false, entry.LegacyPhase == LegacyPhase.Stopping, LegacyResourceTable.IsOfKeeper(entry) ? entry.Spec.Exclusive : null);
        if (entry.LegacyPhase == LegacyPhase.Stopping) effects.StopResource(name, entry.StartNumber, entry.Spec.StopTimeout);
        else effects.StartResource(entry.Spec, entry.StartNumber);
    }

    /// <summary>
    /// The section in force says otherwise than the one by which it was started whether it must never run twice. The keeper has to know: it feeds the watchdog after the lease only where nothing of that kind is left.
    /// The same start once more changes nothing else there.
    /// </summary>
    private void TellExclusive(LegacyResourceEntry entry, IFailoverEffects effects)
    {
        if (!_held.TryGetValue(entry.Spec.Name, out var local) || local.StartNumber != entry.StartNumber || local.IsExclusive is not { } known || known == entry.Spec.Exclusive || !LegacyResourceTable.IsOfKeeper(entry)) return;
        _held[entry.Spec.Name] = local with { IsExclusive = entry.Spec.Exclusive };
        effects.StartResource(entry.Spec, entry.StartNumber);
    }

    /// <summary>Disks do not have it yet; or the view breaks up, and what is given by its last words may be given elsewhere by others: the next view tells.</summary>
    private bool MustWait(LegacyResourceEntry entry) => (_isSuspended && _table.Rules > 0) || _table.AwaitedDisks(entry).Count > 0 || (entry.Spec.Exclusive && !IsWatchdogKnown);

    /// <summary>All state directories were lost and this keeper was not: the numbers of starts begin anew, and its own are higher.</summary>
    private void Refuse(LegacyResourceEntry entry, ulong last, IFailoverEffects effects)
    {
        if (_table.Rules == 0 || entry.LegacyPhase != LegacyPhase.Starting || _held.ContainsKey(entry.Spec.Name) || !_refused.Add(entry.StartNumber)) return;
        Say(new Operation.StartNumberUsed(entry.Spec.Name, entry.StartNumber, last), effects);
    }

    private bool IsGiven(string name, ulong startNumber) => _table.Find(name) is { } entry && entry.Owner == _self && entry.StartNumber == startNumber;

    private void Stop(string name, in Local local, IFailoverEffects effects)
    {
        if (IsGiven(name, local.StartNumber) && _table.Find(name) is { LegacyPhase: not LegacyPhase.Stopping }) return;
        StopNow(name, local, effects);
    }

    private void StopNow(string name, in Local local, IFailoverEffects effects)
    {
        if (local.IsStopping) return;
        _held[name] = local with { IsStopping = true };
        effects.StopResource(name, local.StartNumber, _table.Find(name)?.Spec.StopTimeout);
    }
}
