using Membership.Daemon.Resources;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Fencing;

/// <summary>Keeps a client's fencing request in the resource table until the table has a proof or the client stops waiting.</summary>
internal sealed class FencingRequestWaiter(RingHost host, ResourceHistory states)
{
    private readonly List<FencingRequest> _open = [];   // used only on the ring thread
    private ulong _lastNumber;

    public async Task<FencingProof> WaitAsync(NodeId node, string copy, CancellationToken cancellationToken)
    {
        var request = new FencingRequest(Interlocked.Increment(ref _lastNumber), node, copy);
        await UpdateAsync(() => _open.Add(request));
        try
        {
            while (true)
            {
                var known = states.Current;
                var status = known?.State.FencingRequests.FirstOrDefault(
                    each => each.Requester == known.State.Self && each.Request == request);
                if (status?.Proof is { } proof) return proof;
                await states.WaitForNewerRevisionAsync(known?.Revision ?? 0, cancellationToken);
            }
        }
        finally
        {
            await UpdateAsync(() => _open.Remove(request));
        }
    }

    // Not cancellable, because a request that stayed in the table would have its node fenced.
    private Task UpdateAsync(Action change) => host.InvokeAsync(
        loop =>
        {
            change();
            loop.Node.OnFencingRequests(loop.Now, [.. _open], loop);
        },
        CancellationToken.None).WithStoppedAsRpcError();
}
