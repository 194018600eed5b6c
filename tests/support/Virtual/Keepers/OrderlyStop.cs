using Membership.Node;

namespace Membership.Virtual;

/// <summary>The steps of a daemon that stops for good, in the order and with the timeouts of the real daemon.</summary>
internal sealed class OrderlyStop(SimulatedCluster world, SimulatedHost host)
{
    private const long Second = 1_000_000_000;
    private const long ReleaseTimeout = 65 * Second;
    private const long AcknowledgementTimeout = 3 * Second;
    private const long DepartureTimeout = 5 * Second;

    private readonly int _daemonGeneration = host.DaemonGeneration;
    private Step _step;
    private long _deadline;

    private enum Step
    {
        Releasing,
        KeepingHeldResources,
        Departing,
        Leaving,
    }

    public void Begin(MembershipNode node)
    {
        Enter(Step.Releasing, ReleaseTimeout);
        node.ReleaseResources(host.LocalTime, host);
    }

    /// <summary>Takes every step that is due. Called after each input of the node.</summary>
    public void Advance(MembershipNode node)
    {
        if (_step == Step.Releasing && (node.HasReleasedResources || world.Now >= _deadline))
        {
            Enter(Step.KeepingHeldResources, AcknowledgementTimeout);
            if (node is not { HasReleasedResources: true, HoldsNoResources: false } || !node.KeepResources(host.LocalTime, null, host))
                Depart(node);
        }

        if (_step == Step.KeepingHeldResources && (node.IsRestartAcknowledged || world.Now >= _deadline))
        {
            if (node.IsRestartAcknowledged) host.WriteFinalLease(VirtualKeeper.UnlimitedLease);
            Depart(node);
        }

        if (_step != Step.Departing || (!node.IsDepartureComplete && world.Now < _deadline)) return;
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
