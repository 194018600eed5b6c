using Membership.KeeperContract;

namespace Membership.Supervision;

/// <content>Start commands: new runs, repetitions and renames.</content>
public sealed partial class Supervisor
{
    private const int NameLengthMax = 64 + 1 + 64;   // A copy of a clone is named NAME@NODE.
    private const string NoLease = "was not started because this node's lease has expired";

    private (Run Run, KeeperCommand.Start Start)? _rename;   // takes effect once the next keeper would find the new name

    /// <summary>
    /// Handles a start command. If it returns a run, the host creates the resource object, which may take time, and then calls
    /// <see cref="Begin"/> or <see cref="Refuse"/> before the next command.
    /// </summary>
    public Run? Admit(Moment now, KeeperCommand.Start start)
    {
        BeginInput(now);
        Run? admitted = null;
        if (Find(start.StartNumber) is { } same)
        {
            same.SetExclusive(start.Exclusive);
            same.AnswerRepeatedStart();
        }
        else if (_outcomes.Find(start.Name, start.StartNumber) is { } ended) Effects.Send(ended.ToStopped());
        else if (!IsValidName(start.Name))
            Effects.Send(new KeeperEvent.Stopped(
                start.Name, start.StartNumber,
                $"a resource name must be 1 to {NameLengthMax} characters from a-z, A-Z, 0-9, '-', '_', '.', '@'",
                Failed: true, LeaseEnded: false));
        else
        {
            _outcomes.SetLatestRun(start.Name, start.StartNumber);
            if (start.Continues != 0) BeginRename(start);
            else admitted = AdmitNewRun(now, start);
        }

        EndInput();
        return admitted;
    }

    /// <summary>Saves an admitted run, and then starts it.</summary>
    public void Begin(Moment now, Run run, IRunEffects resource)
    {
        BeginInput(now);
        if (now.HasLeaseSince(run.ExpiryCount))
        {
            run.Begin(resource, _outcomes.BeginStart(run.Record.Name));
            Runs = Runs.Add(run);
            Effects.Save();
        }
        else
        {
            resource.OnEnded();
            Reject(run.Record, NoLease, leaseEnded: true);
        }

        EndInput();
    }

    /// <summary>Ends an admitted run whose type or settings the host does not accept.</summary>
    public void Refuse(Moment now, Run run, string reason)
    {
        BeginInput(now);
        Reject(run.Record, reason, leaseEnded: false);
        EndInput();
    }

    private Run? AdmitNewRun(Moment now, KeeperCommand.Start start)
    {
        foreach (var older in Runs.Where(run => run.Record.Name == start.Name)) older.RequestStop("was replaced by a newer start");
        var record = new RunRecord(
            start.Name, start.StartNumber, start.Type, start.Settings, start.StopTimeoutMs, RunState.Starting, start.Exclusive)
        { AwaitsIdleDisk = start.IdleMountPoints is not null };
        if (FindObstacle(start) is { } obstacle) Reject(record, obstacle, leaseEnded: false);
        else if (!now.HasLeaseSince(start.Breaks ?? now.ExpiryCount)) Reject(record, NoLease, leaseEnded: true);
        else return new Run(_context, record, now.ExpiryCount, start.Claims);
        return null;
    }

    private string? FindObstacle(KeeperCommand.Start start)
    {
        if (start.StopTimeoutMs is < 0 or > Run.StopTimeoutMsMax) return $"stop_timeout_ms must be between 0 and {Run.StopTimeoutMsMax}";
        _overruled.RemoveAll(static run => !run.IsReleasing);
        if (_overruled.Exists(run => run.Record.Name == start.Name))
            return "cannot start here yet: the last attempt to stop it, which an operator has overruled, is still running";
        return Runs.Length >= KeeperDirectory.ResourcesMax
            ? $"the keeper has reached its limit of {KeeperDirectory.ResourcesMax} resources"
            : null;
    }

    private void BeginRename(KeeperCommand.Start start)
    {
        if (Find(start.Continues) is { } run && run.CanContinueAs(start) && !Holds(start.Name))
        {
            _rename = (run, start);
            Effects.Save();
        }
        else RefuseRename(start);
    }

    private void CompleteRename(bool isSaved)
    {
        if (_rename is not var (run, start)) return;
        _rename = null;
        if (!isSaved || run.Phase is RunPhase.Ended)
        {
            RefuseRename(start);
            return;
        }

        var former = run.Record;
        _outcomes.BeginStart(start.Name);
        run.ContinueAs(start);
        _outcomes.SetLatestRun(former.Name, former.StartNumber);
        _outcomes.Complete(new RunStatus(
            former.Name, former.StartNumber, RunState.Stopped, $"keeps running under the name {start.Name}", LeaseEnded: false));
    }

    private void RefuseRename(KeeperCommand.Start start) => _outcomes.Complete(new RunStatus(
        start.Name, start.StartNumber, RunState.Stopped, "cannot take over the running resource of its former name", LeaseEnded: false));

    private void Reject(RunRecord record, string reason, bool leaseEnded) =>
        _outcomes.Complete(new RunStatus(record.Name, record.StartNumber, RunState.Failed, reason, leaseEnded));

    public static bool IsValidName(string name) =>
        name.Length is > 0 and <= NameLengthMax
        && name.All(static character => char.IsAsciiLetterOrDigit(character) || character is '-' or '_' or '.' or '@');
}
