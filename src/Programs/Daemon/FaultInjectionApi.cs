using Grpc.Core;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Grpc.Errors;
using Membership.Grpc.Server;
using Membership.Links;
using Microsoft.AspNetCore.Routing;
using Proto = Membership.V1;

namespace Membership.Daemon;

/// <summary>
/// Implements FaultService, which injects faults for tests. Calls are rejected unless the daemon was started with --allow-fault-injection.
/// </summary>
internal sealed class FaultInjectionApi(RingHost host, CurrentConfiguration current, bool isAllowed)
    : Proto.FaultService.FaultServiceBase, IDaemonModule
{
    void IDaemonModule.MapServices(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    public override async Task<Proto.SetFaultsResponse> SetFaults(Proto.SetFaultsRequest request, ServerCallContext context)
    {
        CheckAllowed();
        await host.SetFaults([.. request.Faults.Select(ToFaultRule)], context.CancellationToken).WithStoppedAsRpcError();
        return new Proto.SetFaultsResponse();
    }

    public override async Task<Proto.FreezeResponse> Freeze(Proto.FreezeRequest request, ServerCallContext context)
    {
        CheckAllowed();
        var max = (long)RingHost.FreezeDurationMax.TotalMilliseconds;
        if (request.DurationMs < 1 || request.DurationMs > max)
            throw CreateInvalidRuleError($"duration_ms is {request.DurationMs}, but must be 1 to {max}");
        await host.Freeze(TimeSpan.FromMilliseconds(request.DurationMs), context.CancellationToken).WithStoppedAsRpcError();
        return new Proto.FreezeResponse();
    }

    private FaultRule ToFaultRule(Proto.Fault fault, int index)
    {
        var configuration = current.Value;
        NodeId? peer = null;
        if (fault.Peer != 0)
        {
            peer = fault.Peer <= ushort.MaxValue ? new NodeId((ushort)fault.Peer) : default;
            if (!configuration.NodeTable.TryGetPosition(peer.Value, out _))
                throw CreateInvalidRuleError(
                    $"faults[{index}].peer is {fault.Peer}, "
                    + $"but must be a configured node ({string.Join(", ", configuration.Nodes.Select(n => n.Id))}) or 0 for all nodes");
        }
        LinkId? link = null;
        var last = (char)('A' + configuration.Nodes[0].Links.Count - 1);
        if (fault.Link.Length > 0)
        {
            if (fault.Link.Length != 1 || fault.Link[0] < 'A' || fault.Link[0] > last)
                throw CreateInvalidRuleError(
                    $"faults[{index}].link is {Printable.Quote(fault.Link)}, but must be A to {last}, or empty for all links");
            link = new LinkId((byte)(fault.Link[0] - 'A'));
        }
        if (!(fault.Loss is >= 0 and <= 1)) throw CreateInvalidRuleError($"faults[{index}].loss is {fault.Loss}, but must be 0 to 1");
        var direction = fault.Direction switch
        {
            Proto.Direction.Unspecified => FaultDirection.Both,
            Proto.Direction.In => FaultDirection.In,
            Proto.Direction.Out => FaultDirection.Out,
            _ => throw CreateInvalidRuleError(
                $"faults[{index}].direction is {(int)fault.Direction}, but must be 0 (both), 1 (in) or 2 (out)"),
        };
        return new FaultRule(peer, link, direction, fault.Loss);
    }

    private void CheckAllowed()
    {
        if (!isAllowed)
            throw RichError
                .Of(
                    StatusCode.Unimplemented, "FAULTS_NOT_ALLOWED",
                    "fault injection is disabled on this daemon: start it with --allow-fault-injection, on test clusters only")
                .ToException();
    }

    private static RpcException CreateInvalidRuleError(string reason) => ApiErrors.InvalidArgument("FAULT_RULE", reason);
}
