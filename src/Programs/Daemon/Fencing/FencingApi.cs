using Grpc.Core;
using Membership.Configuration;
using Membership.Daemon.Resources;
using Membership.Daemon.Streams;
using Membership.Failover;
using Membership.Grpc.Errors;
using Membership.KeeperContract;
using Membership.Links;
using Proto = Membership.V1;

namespace Membership.Daemon.Fencing;

/// <summary>Implements FencingService from proto/membership/v1/fencing.proto.</summary>
/// <param name="self">The id of the local node.</param>
/// <param name="operations">Submits operator commands through the ring.</param>
/// <param name="configuration">The active configuration, which lists the nodes and their fence devices.</param>
/// <param name="states">Signals changes of the resource and fencing state.</param>
/// <param name="machines">Converts the fencing state to protobuf messages.</param>
/// <param name="deviceTester">Tests fence devices.</param>
/// <param name="requests">Waits for the answers to fencing requests.</param>
/// <param name="history">The record of past fencing operations.</param>
/// <param name="time">The clock that measures the response time of fence devices.</param>
internal sealed class FencingApi(
    NodeId self,
    ResourceOperationSubmitter operations,
    CurrentConfiguration configuration,
    ResourceHistory states,
    FencingStateMapper machines,
    FenceDeviceTester deviceTester,
    FencingRequestWaiter requests,
    FencingHistory history,
    TimeProvider time) : Proto.FencingService.FencingServiceBase
{
    /// <summary>The maximum number of concurrent watch streams.</summary>
    public const int WatchesMax = 1024;

    /// <summary>The maximum number of concurrent device tests. Some fence devices accept only one session at a time.</summary>
    public const int ConcurrentDeviceTestsMax = 16;

    /// <summary>The maximum number of open fencing requests. They are all sent to the members in one operation.</summary>
    public const int OpenRequestsMax = 64;

    private readonly StreamLimiter _watchLimiter = new(WatchesMax, "the fencing state is being watched by");
    private readonly StreamLimiter _deviceTestLimiter = new(ConcurrentDeviceTestsMax, "fence devices are being tested by");
    private readonly StreamLimiter _requestLimiter = new(OpenRequestsMax, "fencing is being requested by");

    public override Task<Proto.GetMachinesResponse> GetMachines(Proto.GetMachinesRequest request, ServerCallContext context) =>
        Task.FromResult(new Proto.GetMachinesResponse { Table = machines.ToProto(operations.Current) });

    public override async Task WatchMachines(
        Proto.WatchMachinesRequest request, IServerStreamWriter<Proto.WatchMachinesResponse> responseStream, ServerCallContext context)
    {
        using var open = _watchLimiter.AdmitStream();
        while (true)
        {
            var known = operations.Current;
            await responseStream.WriteAsync(new Proto.WatchMachinesResponse { Table = machines.ToProto(known) }, context.CancellationToken);
            await states.WaitForNewerRevisionAsync(known.Revision, context.CancellationToken);
        }
    }

    public override async Task<Proto.TestMachineResponse> TestMachine(Proto.TestMachineRequest request, ServerCallContext context)
    {
        var machine = FindNode(request.Node);
        if (machine.FencingLevels.Count == 0) throw CreateNoDeviceError(machine);
        using var open = _deviceTestLimiter.AdmitStream();
        var startedAt = time.GetTimestamp();
        var report = await deviceTester.RunAsync(machine, context.CancellationToken);
        return new Proto.TestMachineResponse
        {
            Answer = report.State switch
            {
                PowerStatus.On => Proto.PowerAnswer.On,
                PowerStatus.Off => Proto.PowerAnswer.Off,
                _ => Proto.PowerAnswer.Unknown,
            },
            Reason = report.Reason,
            Silent = report.UnresponsiveDevices ?? "",
            TookMs = (long)time.GetElapsedTime(startedAt).TotalMilliseconds,
        };
    }

    public override async Task<Proto.SwitchMachineResponse> SwitchMachine(Proto.SwitchMachineRequest request, ServerCallContext context)
    {
        var machine = FindNode(request.Node);
        if (machine.Id == self && !request.On) throw CreateOwnNodeError(machine);
        if (operations.Current.State is { IsPrimary: true } state
            && !state.Fencing.Any(known => known.Node == machine.Id && known.Capabilities.Count > 0))
            throw machine.FencingLevels.Count == 0
                ? CreateNoDeviceError(machine)
                : RichError
                    .Of(
                        StatusCode.FailedPrecondition, "NOBODY_CAN",
                        $"no member has a keeper that can operate the fence devices of {machine.Name}.")
                    .ToException();
        var after = await operations.SubmitAsync(
            new Operation.PowerCommand(machine.Id, request.On), "the situation may change before quorum returns",
            context.CancellationToken);
        return new Proto.SwitchMachineResponse { Table = machines.ToProto(after) };
    }

    public override async Task<Proto.RequestFencingResponse> RequestFencing(Proto.RequestFencingRequest request, ServerCallContext context)
    {
        var machine = FindNode(request.Node);
        if (machine.Id == self) throw CreateOwnNodeError(machine);

        // Any other name would count as stopped on every member.
        var copies = operations.Current.State.Resources.Select(static each => each.Spec)
            .Where(spec => spec.CopyOf == request.Resource)
            .ToList();
        if (copies.Count == 0)
            throw RichError
                .Of(
                    StatusCode.NotFound, "RESOURCE_NOT_FOUND", $"the cluster has no resource with copies that is named {request.Resource}.",
                    ("resource", request.Resource))
                .ToException();
        using var open = _requestLimiter.AdmitStream();
        var copy = copies.Find(spec => spec.MayRunOn(machine.Id))?.Name ?? $"{request.Resource}@{machine.Name}";
        var proof = await requests.WaitAsync(machine.Id, copy, context.CancellationToken);
        return new Proto.RequestFencingResponse
        {
            Evidence = proof == FencingProof.NodeDown ? Proto.FencingEvidence.NodeDown : Proto.FencingEvidence.CopyStopped,
        };
    }

    public override Task<Proto.GetFencingHistoryResponse> GetFencingHistory(
        Proto.GetFencingHistoryRequest request, ServerCallContext context) =>
        Task.FromResult(
            new Proto.GetFencingHistoryResponse { Events = { history.Records.Reverse().Select(static record => record.ToProto()) } });

    // Not null: FindNode throws for an unknown node.
    private NodeConfiguration FindNode(uint nodeId) => configuration.Value.FindNode(ApiErrors.FindNode(configuration.Value, nodeId))!;

    private static RpcException CreateOwnNodeError(NodeConfiguration machine) =>
        RichError
            .Of(
                StatusCode.FailedPrecondition, "OWN_MACHINE",
                $"this daemon cannot fence its own node {machine.Name}, because it could not report the result. "
                + $"Send the request to another node.")
            .ToException();

    private static RpcException CreateNoDeviceError(NodeConfiguration machine) =>
        RichError
            .Of(
                StatusCode.FailedPrecondition, "NO_DEVICE",
                $"no fence device is configured for {machine.Name}. Add `fence` to that node in the configuration file.")
            .ToException();
}
