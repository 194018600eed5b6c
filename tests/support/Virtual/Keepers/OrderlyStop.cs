using Membership.Node;

namespace Membership.Virtual;

/// <summary>The steps of a daemon that stops or restarts, in the order and with the timeouts of the real daemon.</summary>
internal sealed class OrderlyStop(SimulatedCluster world, SimulatedHost host)
{
    private const long Second = 1_000_000_000;
    private const long ReleaseTimeout = 65 * Second;
    private const long AcknowledgementTimeout = 3 * Second;
    private const long DepartureTimeout = 5 * Second;
    private const long RestartTime = 30 * Second;

    private readonly int _daemonGeneration = host.DaemonGeneration;
    private Step _step;
    private long _deadline;
    private long _restartLeaseEnd;

    private enum Step
    {
        AwaitingView,
        AnnouncingRestart,
        PreparingRestart,
        Releasing,
        Voting,
        Storing,
        KeepingHeldResources,
        Departing,
        Leaving,
    }

    public void Begin(MembershipNode node)
    {
        Enter(Step.Releasing, ReleaseTimeout);
        node.ReleaseResourcesAndVote(host.LocalTime, host);
    }

    public void BeginRestart() => Enter(Step.AwaitingView, AcknowledgementTimeout);

    /// <summary>Takes every step that is due. Called after each input of the node.</summary>
    public void Advance(MembershipNode node)
    {
        AdvanceRestart(node);
        if (IsOver(Step.Releasing, node.HasReleasedResources)) Enter(Step.Voting, ReleaseTimeout);
        if (IsOver(Step.Voting, !node.IsVoteNeeded(host.LocalTime))) Enter(Step.Storing, AcknowledgementTimeout);
        if (IsOver(Step.Storing, node.Replication.IsFullyPersisted))
        {
            Enter(Step.KeepingHeldResources, AcknowledgementTimeout);
            if (node is not { HasReleasedResources: true, HoldsNoResources: false } || !node.KeepResources(host.LocalTime, null, host))
                Depart(node);
        }

        if (IsOver(Step.KeepingHeldResources, node.IsRestartAcknowledged || !node.CanRestartBeAcknowledged))
        {
            if (node.IsRestartAcknowledged) host.WriteFinalLease(VirtualKeeper.UnlimitedLease);
            Depart(node);
        }

        if (IsOver(Step.Departing, node.IsDepartureComplete)) Leave();
    }

    private void AdvanceRestart(MembershipNode node)
    {
        if (IsOver(Step.AwaitingView, node is not { Quorum.IsQuorate: true, Resources.IsPrimary: false }))
        {
            var time = TimeSpan.FromSeconds(RestartTime / Second);
            _restartLeaseEnd = host.ToGlobalTime(host.LocalTime + time);
            Enter(Step.AnnouncingRestart, node.KeepResources(host.LocalTime, time, host) ? AcknowledgementTimeout : 0);
        }

        if (_step == Step.AnnouncingRestart && node.IsRestartAcknowledged)
        {
            host.WriteFinalLease(_restartLeaseEnd);
            Leave();
        }
        else if (IsOver(Step.AnnouncingRestart, !node.CanRestartBeAcknowledged))
        {
            Enter(node.BeginRestartWithinGrace(host.LocalTime, host) ? Step.PreparingRestart : Step.Releasing, ReleaseTimeout);
            if (_step == Step.Releasing) node.ReleaseResources(host.LocalTime, host);
        }

        if (IsOver(Step.PreparingRestart, !node.IsPreparingRestart(host.LocalTime))) Leave();
    }

    private bool IsOver(Step step, bool isDone) => _step == step && (isDone || world.Now >= _deadline);

    private void Leave()
    {
        _step = Step.Leaving;
        host.LeaveCluster();
    }

    private void Depart(MembershipNode node)
    {
        Enter(Step.Departing, DepartureTimeout);
        world.WriteTraceLine(host, "departs");
        host.LastDepartureAt = world.Now;
        node.Depart(host.LocalTime, host);
    }

    private void Enter(Step step, long timeout)
    {
        (_step, _deadline) = (step, world.Now + timeout);
        // The empty input makes the host call Advance.
        world.ScheduleAt(_deadline, () => host.DeliverToNode(_daemonGeneration, static _ => { }));
    }
}
