namespace Membership.Failover.Local;

/// <summary>Reports local resources that are not running normally, and failed ones that could run here again.</summary>
internal sealed class TroubleReporter(LocalContext context)
{
    private readonly SortedDictionary<string, Operation.Troubled> _troubles = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _unreported = new(StringComparer.Ordinal);   // in this view
    private readonly SortedSet<string> _restored = new(StringComparer.Ordinal);     // their missing prerequisites are back

    public void OnTroubled(Operation.Troubled troubled)
    {
        _troubles[troubled.Name] = troubled;
        context.HasChanged |= _unreported.Add(troubled.Name);
    }

    public Trouble? Find(string name) => _troubles.GetValueOrDefault(name)?.Trouble;

    public void OnPrerequisitesRestored(string name) => context.HasChanged |= _restored.Add(name);

    /// <summary>Forgets a resource's trouble. Returns true if it had one.</summary>
    public bool ClearTrouble(string name) => _troubles.Remove(name);

    public void OnStartedOrEnded(string name)
    {
        _troubles.Remove(name);
        _restored.Remove(name);
    }

    /// <summary>Schedules all troubles to be reported again, as a new view requires.</summary>
    public void ReportAgain() => _unreported.UnionWith(_troubles.Keys);

    public void Settle(IFailoverEffects effects)
    {
        if (!context.IsLive) return;
        ReportTroubles(effects);
        RetryRestored(effects);
    }

    private void ReportTroubles(IFailoverEffects effects)
    {
        foreach (var name in _unreported)
        {
            if (!_troubles.TryGetValue(name, out var troubled)) continue;
            effects.Submit(troubled);
            if (troubled is { Trouble: Trouble.Stuck, SurvivesFencing: false } && FencesOnStopFailure(name))
                effects.Submit(new Operation.StopFailed(name, troubled.StartNumber));
        }

        _unreported.Clear();
    }

    private bool FencesOnStopFailure(string name) => context.OwnResources.FirstOrDefault(spec => spec.Name == name) is { } own
        && (context.FindInstance(name) is { Spec.AwaitsProtection: true } ? own.WithoutDefaultProtection() : own).FencesOnStopFailure;

    private void RetryRestored(IFailoverEffects effects)
    {
        foreach (var name in _restored.ToArray())
        {
            // The name stays in the set until the table has the failure. Only an operator may end a repair, but an address has no data.
            if (context.FindInstance(name) is not { HasFailuresHere: true } instance) continue;
            if (instance is { IsUnderRepair: true, Spec.Capabilities.IsAddress: false }) continue;
            _restored.Remove(name);
            effects.Submit(new Operation.ResourceCommand(name, ResourceAction.Clear, context.Self));
        }
    }
}
