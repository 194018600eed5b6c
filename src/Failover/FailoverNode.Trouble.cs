using Membership.Links;

namespace Membership.Failover;

/// <content>What the keeper of this machine has, and what does not simply run. And what it could not start, and could now.</content>
public sealed partial class FailoverNode
{
    private readonly SortedDictionary<string, Operation.Troubled> _troubles = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _owedTroubles = new(StringComparer.Ordinal);   // the others have not heard of them in this view
    private readonly SortedSet<string> _possible = new(StringComparer.Ordinal);
    private readonly RetrySchedule _retries = new();
    private Instant _nextRetry = Instant.Never;   // only the first member of a live view retries

    /// <summary>The keeper has it, and it does not simply run. <see cref="OnStarted"/> says when it does.</summary>
    public void OnTroubled(Operation.Troubled troubled)
    {
        if (!_held.TryGetValue(troubled.Name, out var local) || local.StartNumber != troubled.StartNumber) return;
        _troubles[troubled.Name] = troubled;
        _hasChanged = _owedTroubles.Add(troubled.Name) || _hasChanged;
    }

    /// <summary>What a resource lacked on this machine, a cable or a disk, is there again. Where it has failed everywhere it is tried here at once.</summary>
    public void OnPrerequisitesRestored(string name) => _hasChanged = _possible.Add(name) || _hasChanged;

    private void OweTroubles() => _owedTroubles.UnionWith(_troubles.Keys);

    /// <summary>Older members say and hear nothing of it.</summary>
    private void SayTroubles(IFailoverEffects effects)
    {
        if (!_isLive || _table.Rules == 0) return;
        foreach (var name in _owedTroubles)
        {
            if (!_troubles.TryGetValue(name, out var troubled)) continue;
            Say(troubled, effects);
            if (troubled.Trouble == Trouble.Stuck && _table.Rules >= LegacyResourceTable.PowerRules && _own.Any(spec => spec.Name == name && spec.FencesOnStopFailure)) Say(new Operation.StopFailed(name, troubled.StartNumber), effects);
        }

        _owedTroubles.Clear();
    }

    private void TryAgain(IFailoverEffects effects)
    {
        if (!_isLive) return;
        foreach (var name in _possible.ToArray())
        {
            if (_table.Find(name) is not { } entry || !entry.IsFailedOn(_self) || !_table.Placements[name].HasFailed) continue;   // it runs elsewhere, and may need this node later
            _possible.Remove(name);
            Say(new Operation.ResourceCommand(name, ResourceAction.Clear, _self), effects);
        }
    }

    private void ScheduleRetries(Instant now)
    {
        if (_isLive) _retries.Observe(now, _table);
        _nextRetry = _isLive && _table.Members.Keys.First() == _self ? _retries.Next : Instant.Never;
    }
}
