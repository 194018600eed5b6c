using Membership.Failover;

namespace Membership.Virtual;

/// <summary>A client that requests fencing as dlm_controld does, and checks each answer against the hosts (I65).</summary>
public sealed class SimulatedFencingClient(SimulatedCluster world, SimulatedHost host)
{
    private (FencingRequest Request, SimulatedHost Target, ulong StartNumber)? _open;
    private ulong _lastNumber;

    /// <summary>The answer to the last request; null if it has none.</summary>
    public FencingProof? Proof { get; private set; }

    /// <summary>Reports the loss of the run of a copy that this host's node last knew. Replaces an open request.</summary>
    public void Request(SimulatedHost target, string copy) => host.DeliverToNode(host.DaemonGeneration, node =>
    {
        if (node.Resources.Resources.FirstOrDefault(resource => resource.Spec.Name == copy) is not { } known) return;
        var request = new FencingRequest(++_lastNumber, target.Id, copy);
        (_open, Proof) = ((request, target, known.StartNumber), null);
        world.WriteTraceLine(host, $"requests fencing of node {target.Id} for {copy}");
        node.OnFencingRequests(host.LocalTime, [request], host);
    });

    public void Withdraw() => host.DeliverToNode(host.DaemonGeneration, node =>
    {
        _open = null;
        node.OnFencingRequests(host.LocalTime, [], host);
    });

    internal void OnState(FailoverState state)
    {
        if (_open is not var (request, target, startNumber)) return;
        Proof = state.FencingRequests.FirstOrDefault(each => each.Requester == host.Id && each.Request == request)?.Proof;
        if (Proof is null) return;
        if (target.Keeper.HeldResources.Any(held => held.Name == request.Copy && held.StartNumber == startNumber))
            throw new InvariantViolationException("I65", $"node {host.Id} has the proof {Proof}, but {request.Copy} has not stopped");
        _open = null;
        world.ScheduleAt(world.Now, Withdraw);
    }
}
