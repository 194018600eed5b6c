using Membership.Invariants;
using Membership.Totem;
using Membership.Virtual;
using static Membership.Simulation.Runs.SimulationRun;

namespace Membership.Simulation.Runs;

/// <summary>Checks that the nodes form one view once the faults have ended, deliver every message and then remain stable.</summary>
internal sealed class Recovery(SimulationRun run)
{
    /// <summary>
    /// The time allowed, on top of two rotations, for the release of a held token. The request may reach the holder just before the token
    /// does, and is then repeated after 10 ms.
    /// </summary>
    private const long TokenReleaseAllowance = 15_000_000;

    private const long QuietPeriod = 10 * Second;
    private const long MergeAllowance = 5 * Second;
    private const long HoldDownMax = 60 * Second;

    private readonly SimulatedCluster _world = run.World;
    private ulong _lastMessage;

    public void AwaitOneView()
    {
        new PowerRestoreCheck(run).WaitUntilAllPoweredOn();
        var options = run.Options;
        var bound = (long)(3 * (options.TokenTimeout + options.ConsensusTimeout)).TotalNanoseconds + MergeAllowance
            + (run.Faults.MayHaveNodeInHoldDown ? HoldDownMax : 0) + (run.Has("files") ? MergeAllowance : 0);

        // Silence that began during the faults can still cause a peer to be declared down.
        var silence = 2 * (long)options.LinkDownTimeout.TotalNanoseconds;
        run.Advance(silence);
        if (!run.Await(bound - silence, HaveOneView))
            throw new InvariantViolationException("I14", $"the nodes have not formed one view {bound / Second} s after the last fault");
    }

    public void CheckAtRest()
    {
        var calmSince = _world.Now;
        run.Advance(Second);
        foreach (var host in run.Hosts)
        {
            host.Submit(NextPayload(), host.NodeIndex % 2 == 0 ? DeliveryLevel.Safe : DeliveryLevel.Agreed, 3);
            host.JoinGroup(0, "at rest");
            host.SendToGroups(0, NextPayload(), DeliveryLevel.Safe);
        }

        run.Advance(calmSince + (QuietPeriod / 2) - _world.Now);
        CheckIdleRingLatency(run.Hosts[run.Settings.Stream("idle sender").Next(run.Hosts.Count)]);
        run.Advance(calmSince + QuietPeriod - _world.Now);
        foreach (var host in run.Hosts)
        {
            host.CheckGroupCounters();
            host.CheckQuorumAtRest();
            host.CheckResourcesAtRest();
            host.CheckLocksAtRest();
            host.CheckDecisionReplay();
            _world.History.RecordEndOfObservation(host.IncarnationIndex, _world.Now);
        }

        ResourceStatusChecker.Check(_world);
        _world.History.RunFinalChecks(new HistoryEnding
        {
            IsQuiesced = true,
            StableSince = calmSince,
            ConnectedPartitions = [[.. run.Hosts.Select(static host => host.IncarnationIndex)]],
        });
    }

    private byte[] NextPayload() => [.. BitConverter.GetBytes(++_lastMessage), .. new byte[92]];

    /// <summary>
    /// Checks D5: the node that holds the token of an idle ring releases it on request. A message must reach all nodes within two
    /// rotations, without waiting for the hold time.
    /// </summary>
    private void CheckIdleRingLatency(SimulatedHost sender)
    {
        var (network, position) = (_world.Network.Options, sender.Node?.Replication.Position);
        var limit = (2 * (run.Hosts.Count + 1) * (network.Latency + network.Jitter)) + TokenReleaseAllowance;
        var missing = run.Hosts.Select(static host => host.Id).ToHashSet();
        _world.MessageDelivered = (host, _, _) => missing.Remove(host.Id);   // the ring is idle, so no other message is delivered
        sender.Submit(NextPayload(), DeliveryLevel.Agreed);
        run.Advance(limit, () => missing.Count == 0);
        _world.MessageDelivered = null;
        if (missing.Count == 0) return;
        if (sender.Node?.Replication.Position != position) CheckIdleRingLatency(sender);   // a resource operation has used the ring
        else
            throw new InvariantViolationException(
                "D5",
                $"a message from node {sender.Id} on an idle ring did not reach node {missing.Min(static node => node.Value)} within "
                + $"{limit / 1e6:F0} ms, because the token was held");
    }

    private bool HaveOneView() => run.Hosts.All(host => host.Node is { RingState: TotemState.Operational, QueuedBytes: 0 }
        && host.LastRegularView is { } view && view.Members.Count == run.Hosts.Count && view.Id == run.Hosts[0].LastRegularView?.Id);
}
