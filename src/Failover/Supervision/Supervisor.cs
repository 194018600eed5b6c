using System.Collections.Immutable;
using Membership.KeeperContract;

namespace Membership.Supervision;

/// <summary>The life cycle of all resources on one node: decides everything, and touches nothing.</summary>
/// <remarks>Single-threaded, except where noted. Every input first handles an expiry of the lease that its moment reveals.</remarks>
public sealed partial class Supervisor
{
    private readonly SupervisionContext _context;
    private readonly RunOutcomes _outcomes;
    private readonly List<Run> _overruled = [];   // abandoned runs whose last stop action has outlasted them

    /// <param name="expiryCount">The <see cref="SavedState.ExpiryCount"/> of the previous keeper, or 0.</param>
    public Supervisor(long expiryCount, ISupervisorEffects effects)
    {
        (_handledExpiryCount, _context) = (expiryCount, new SupervisionContext(effects));
        _outcomes = new RunOutcomes(_context);
    }

    /// <summary>The runs that have not ended, oldest first. Any thread may read this.</summary>
    public ImmutableArray<Run> Runs { get; private set; } = [];

    /// <summary>When <see cref="OnTick"/> is next due. It is also due when the lease expires.</summary>
    public long NextDeadline { get; private set; } = Moment.Never;

    /// <summary>Whether a run is stopping, and is not stuck.</summary>
    public bool HasStopInProgress => Runs.Any(static run => run is { Record.State: RunState.Stopping, IsStuck: false });

    private ISupervisorEffects Effects => _context.Effects;

    /// <summary>Creates a run of the previous keeper, for <see cref="Adopt"/>.</summary>
    public Run Restore(RunRecord record) => new(_context, record, _handledExpiryCount, acceptedClaims: null);

    /// <summary>Takes over the runs of the previous keeper. This is the first input, even if there are none.</summary>
    public void Adopt(Moment now, IEnumerable<(Run Run, IRunEffects Resource)> runs)
    {
        foreach (var (run, resource) in runs)
        {
            _outcomes.SetLatestRun(run.Record.Name, run.Record.StartNumber);
            run.Adopt(resource);
            Runs = Runs.Add(run);
        }

        OnTick(now);
    }

    /// <summary>Handles a command for a run, other than a start, which goes to <see cref="Admit"/>.</summary>
    public void OnCommand(Moment now, KeeperCommand command)
    {
        BeginInput(now);
        switch (command)
        {
            case KeeperCommand.Stop { IsSuperseded: true } stop when Find(stop.StartNumber) is { } run: run.KillSuperseded(); break;
            case KeeperCommand.Stop stop when Find(stop.StartNumber) is { } run:
                run.ThawAfterMissedGrace();
                run.RequestStop("stopped on request", stop.StopTimeoutMs);
                break;
            case KeeperCommand.Stop stop: SendNotRunning(stop.Name, stop.StartNumber); break;
            case KeeperCommand.Abandon abandon when Find(abandon.StartNumber) is { } run: run.Abandon(); break;
            case KeeperCommand.Abandon abandon: SendNotRunning(abandon.Name, abandon.StartNumber); break;
            case KeeperCommand.SetHold change: Find(change.StartNumber)?.SetHold(change); break;
            case KeeperCommand.SetChecks change: Find(change.StartNumber)?.SetChecks(change); break;
            case KeeperCommand.SetExpiryPolicy change: Find(change.StartNumber)?.SetPolicy(change.Policy); break;
            case KeeperCommand.Resume resume: Find(resume.StartNumber)?.Resume(resume.Breaks); break;
            default: throw new ArgumentException($"{command.GetType().Name} is not a command for a run", nameof(command));
        }

        EndInput();
    }

    public void OnRunEvent(Moment now, Run run, RunEvent runEvent)
    {
        BeginInput(now);
        if (runEvent is not RunEvent.PrerequisitesRestored) run.OnEvent(runEvent);
        else if (AwaitsPrerequisites(run))
        {
            Effects.Log($"{run.Record.Name}: the missing prerequisite is available again on this node");
            Effects.Send(new KeeperEvent.PrerequisitesRestored(run.Record.Name, run.Record.StartNumber));
        }

        EndInput();
    }

    /// <summary>Handles the timers that are due. While the lease stays expired, each tick also repeats the kills.</summary>
    public void OnTick(Moment now)
    {
        BeginInput(now, repeatsKills: true);
        foreach (var run in Runs) run.OnTick();
        EndInput();
    }

    /// <summary>Reports the result of a write. No command may have been handled since <see cref="GetState"/>.</summary>
    /// <param name="failure">Why the state could not be written, or null if it has been.</param>
    public void OnSaved(Moment now, string? failure)
    {
        BeginInput(now);
        if (failure is not null) Effects.Log(failure);
        foreach (var run in Runs) run.OnSaved(failure);
        CompleteRename(isSaved: failure is null);
        EndInput();
    }

    /// <summary>Returns false if all requested writes must be complete before and after the command is handled.</summary>
    public bool CanShareWrite(KeeperCommand command) =>
        command is KeeperCommand.SetExpiryPolicy or KeeperCommand.SetChecks
        || (command is KeeperCommand.Start { Continues: 0 } start && !Holds(start.Name))
        || (command is KeeperCommand.Stop stop && Find(stop.StartNumber) is { Phase: RunPhase.Monitoring });

    /// <summary>Returns the state to save. A run that is stopping needs no lease, because the next keeper stops it in any case.</summary>
    public SavedState GetState() => new(
        Runs.Where(static run => run.Record.State is not RunState.Stopping).Min(static run => (long?)run.ExpiryCount)
            ?? _handledExpiryCount,
        [.. Runs.Select(run => (run, _rename is { } rename && rename.Run == run ? run.GetRecordAs(rename.Start) : run.Record))]);

    /// <summary>Describes the runs, and how the last run of each other resource ended, for a daemon that has connected.</summary>
    public IReadOnlyList<RunStatus> ListInventory() => [.. Runs.Select(static run => run.Describe()), .. _outcomes.All];

    /// <summary>Sends the claims and problems, which the inventory leaves out.</summary>
    public void RepeatReports()
    {
        foreach (var run in Runs) run.RepeatReports();
    }

    /// <summary>Returns the number of the resource's most recent run, or 0 if it has had none.</summary>
    public ulong GetLatestRun(string name) => _outcomes.GetLatestRun(name);

    /// <summary>Returns whether the run has failed for lack of a prerequisite, and is still the last run of its resource.</summary>
    public bool AwaitsPrerequisites(Run run) =>
        run.LacksPrerequisites && _outcomes.Find(run.Record.Name, run.Record.StartNumber) is { LeaseEnded: false };

    public bool Holds(string name) => FindOldest(name) is not null;

    private void BeginInput(Moment now, bool repeatsKills = false)
    {
        _context.Now = now;
        if (!now.HasLeaseSince(_handledExpiryCount)) OnLeaseExpired(repeatsKills);
        _handledExpiryCount = now.ExpiryCount;
        if (now.HasLease) _lastValidAt = now.Ns;
        foreach (var run in Runs) run.FreezeIfGraceWasMissed();
        KillOverdueTimedRuns(repeatsKills);
    }

    /// <summary>Takes the steps in which one run depends on the others.</summary>
    private void EndInput()
    {
        foreach (var run in Runs)
        {
            if (run.Phase is RunPhase.Ended) Remove(run);
        }

        ReportSuspensions();
        StopOverdueRuns();
        NextDeadline = Moment.Never;
        foreach (var run in Runs)
        {
            if (run.Phase is RunPhase.Waiting) run.Proceed(hasEarlierRun: FindOldest(run.Record.Name) != run);
            NextDeadline = Math.Min(NextDeadline, run.NextDeadline);
        }
    }

    private void Remove(Run run)
    {
        Runs = Runs.Remove(run);
        if (run.IsReleasing) _overruled.Add(run);
        run.Resource.OnEnded();
        _outcomes.Complete(run.Describe(), run.LacksPrerequisites);
    }

    private void SendNotRunning(string name, ulong number) =>
        Effects.Send(new KeeperEvent.Stopped(name, number, "is not running on this node", Failed: false, LeaseEnded: false));

    private Run? Find(ulong number) => Runs.FirstOrDefault(run => run.Record.StartNumber == number);

    private Run? FindOldest(string name) => Runs.FirstOrDefault(run => run.Record.Name == name);
}
