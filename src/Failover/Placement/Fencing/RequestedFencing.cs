using Membership.Failover.Activity;
using Membership.Links;

namespace Membership.Failover.Fencing;

/// <summary>Decides which of the clients' fencing requests are answered, and which justify fencing (invariant I65).</summary>
/// <remarks>Neither an expired lease nor a watchdog is proof: both leave a copy that has failed to stop.</remarks>
internal readonly struct RequestedFencing(FencingState state, ActivityTable activity, IFencingDemand demand)
{
    private NodeEvidence Nodes => activity.Nodes;

    public List<FencingRequestStatus> Describe()
    {
        List<FencingRequestStatus> all = [];
        foreach (var (member, requests) in state.Requests)
        {
            foreach (var request in requests) all.Add(new FencingRequestStatus(member, request, FindProof(request)));
        }

        return all;
    }

    public bool IsAwaited(NodeId node) => state.Requests.Count > 0 && ListOpen(node).Any();

    public bool JustifiesFencing(NodeId node) => state.Requests.Count > 0 && ListOpen(node).Any(JustifiesFencing);

    private IEnumerable<FencingRequest> ListOpen(NodeId node) =>
        from status in Describe() where status.Request.Node == node && status.Proof is null select status.Request;

    private FencingProof? FindProof(FencingRequest request)
    {
        var node = request.Node;
        if (Nodes.ConfirmedDown.Contains(node)) return FencingProof.NodeDown;
        var isStopped = Nodes.IsMember(node)
            ? Nodes.RunsNoResources(node)
                || (Nodes.IsAnswering(node) && activity.Find(request.Copy) is null or { IsInactive: true, IsHeld: false })
            : Nodes.Departures.ContainsKey(node) && WasStoppedAtDeparture(request);
        return isStopped ? FencingProof.CopyStopped : null;
    }

    /// <summary>A keeper or a copy that is starting gets its time: it then reaches the client, or turns out to be unable to.</summary>
    private bool JustifiesFencing(FencingRequest request) => Nodes.Members.TryGetValue(request.Node, out var keeper)
        ? keeper == KeeperState.None || (keeper == KeeperState.Answering && !demand.IsStarting(request.Copy))
        : !WasStoppedAtDeparture(request);

    private bool WasStoppedAtDeparture(FencingRequest request) =>
        state.Records.Find(request.Node) is { HasLeftCleanly: true, LeftBehind: { } names } && !names.Contains(request.Copy);
}
