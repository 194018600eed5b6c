namespace Membership.Failover;

/// <content>What runs on this machine though the cluster has not started it. The keeper looks.</content>
public sealed partial class FailoverNode
{
    private static readonly string[] Lookable = ["systemd", "script", "ip"];   // a program of type process looks like any other of its kind

    private IReadOnlyList<string> _beside = [];
    private bool _owesBeside;   // the others have not heard it by the rules in force

    /// <summary>Resources that the keeper can look for: those that may run here, and that it does not have.</summary>
    public IReadOnlyList<ResourceSpec> Sought =>
        [.. _own.Where(spec => Lookable.Contains(spec.Type) && (spec.Only.Count == 0 || spec.Only.Contains(_self)) && !_held.ContainsKey(spec.Name))];

    /// <summary>These run here, and no others, though the keeper does not have them.</summary>
    public void OnSeen(IReadOnlyList<string> names)
    {
        if (names.SequenceEqual(_beside)) return;
        (_beside, _owesBeside, _hasChanged) = (names, true, true);
    }

    /// <summary>Where no view decides the next report has it; older members say and hear nothing of it.</summary>
    private void SayBeside(IFailoverEffects effects)
    {
        if (!_owesBeside || !_isLive || _table.Rules == 0 || _own.Count == 0) return;
        _owesBeside = false;
        Say(new Operation.UnmanagedFound(_beside), effects);
    }
}
