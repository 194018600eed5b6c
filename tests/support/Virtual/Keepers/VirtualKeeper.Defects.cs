namespace Membership.Virtual;

/// <summary>A lasting defect of a program on one host.</summary>
/// <param name="FailsAfter">Nanoseconds from each start to its failure.</param>
/// <param name="RunsFirst">It is reported as running before it fails; otherwise the start itself fails.</param>
/// <param name="NeverStops">After the failure, and after any stop order, something of it stays until the host loses power.</param>
public sealed record ProgramDefect(long FailsAfter, bool RunsFirst, bool NeverStops);

/// <content>Programs that fail every time they are started.</content>
internal sealed partial class VirtualKeeper
{
    private readonly Dictionary<string, ProgramDefect> _defects = [];

    /// <summary>Gives a program a defect, which also hits the start that is running now.</summary>
    public void Break(string name, ProgramDefect defect)
    {
        _defects[name] = defect;
        foreach (var start in _starts.Values.Where(start => start.Spec.Name == name && !start.IsWaiting)) FailLater(start);
    }

    /// <summary>Removes all defects; what could not be stopped ends.</summary>
    public void RepairPrograms()
    {
        _defects.Clear();
        Free();
    }

    private bool FailsToStart(Start start) => _defects.GetValueOrDefault(start.Spec.Name) is { RunsFirst: false };

    private void FailLater(Start start)
    {
        if (!_defects.TryGetValue(start.Spec.Name, out var defect)) return;
        Do(defect.FailsAfter, () =>
        {
            if (!IsKnown(start) || start.IsStopping || start.IsLetGo) return;
            if (!_defects.ContainsKey(start.Spec.Name)) AwaitStart(start);
            else if (defect.NeverStops) Stop(start);
            else Finish(start, hasFailed: true, leaseEnded: false, "exit status 1");
        });
    }

    private bool NeverStops(Start start)
    {
        if (start.IsStuck || _defects.GetValueOrDefault(start.Spec.Name) is not { NeverStops: true }) return false;
        Stick(start);
        return true;
    }
}
