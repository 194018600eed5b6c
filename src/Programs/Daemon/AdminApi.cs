using Grpc.Core;
using Membership.Daemon.Configuration;
using Membership.Daemon.Nodes;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.Grpc.Errors;
using Membership.Grpc.Server;
using Membership.Quorum;
using Membership.Requests;
using Microsoft.AspNetCore.Routing;
using Proto = Membership.V1;

namespace Membership.Daemon;

/// <summary>
/// Implements AdminService (proto/membership/v1/admin.proto): cluster-wide vote changes, leaving the cluster, and reloading the
/// configuration and keys. Calls are authorized before they reach this class.
/// </summary>
/// <param name="host">The host of the ring thread.</param>
/// <param name="configuration">The active configuration, used to look up nodes.</param>
/// <param name="records">The pending vote changes and the resulting quorum and configuration states.</param>
/// <param name="protoQuorum">Replaces node ids with node names in messages.</param>
/// <param name="reload">Reloads the configuration and key files.</param>
/// <param name="guards">The clients that can object to a stop.</param>
/// <param name="getResources">Returns the current resource state, if there is one.</param>
/// <param name="leave">Starts a graceful shutdown, as SIGTERM does, and returns immediately.</param>
/// <param name="whoAmI">Asks the access layer for the caller's identity and permissions.</param>
/// <param name="time">The clock for timeouts.</param>
internal sealed class AdminApi(
    RingHost host,
    CurrentConfiguration configuration,
    RingEventStores records,
    QuorumProtoMapper protoQuorum,
    ConfigurationDriver driver,
    ConfigurationReloader reload,
    StopGuards guards,
    Func<FailoverState?> getResources,
    Action leave,
    Func<ServerCallContext, string, Proto.WhoAmIResponse> whoAmI,
    TimeProvider time) : Proto.AdminService.AdminServiceBase, IDaemonModule
{
    void IDaemonModule.MapServices(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    /// <summary>
    /// The timeout for a vote change, after which its outcome is reported as unknown. The call's own deadline may be shorter.
    /// </summary>
    public static readonly TimeSpan VoteChangeTimeout = TimeSpan.FromSeconds(30);

    private readonly ConfigurationProtoMapper _protoConfiguration = new(driver, records.Views);

    /// <summary>How long to wait for all members to reload their configuration files.</summary>
    private static readonly TimeSpan ClusterReloadTimeout = TimeSpan.FromSeconds(5);

    public override async Task<Proto.SetVotesResponse> SetVotes(Proto.SetVotesRequest request, ServerCallContext context)
    {
        await ChangeQuorumAsync(
            new QuorumChange.SetVotes(ApiErrors.FindNode(configuration.Value, request.Node), request.Votes), context.CancellationToken);
        return new Proto.SetVotesResponse { VotesExpected = records.QuorumStates.Current?.State.Expected ?? 0 };
    }

    public override async Task<Proto.SetExpectedVotesResponse> SetExpectedVotes(
        Proto.SetExpectedVotesRequest request, ServerCallContext context)
    {
        if (request.Votes == 0)
            throw ApiErrors.InvalidArgument(
                "EXPECTED_VOTES",
                "expected votes must be at least 1, but 0 was given. Specify the total votes of all nodes in the cluster.");
        await ChangeQuorumAsync(new QuorumChange.SetExpectedVotes(request.Votes), context.CancellationToken);
        return new Proto.SetExpectedVotesResponse { VotesNeeded = records.QuorumStates.Current?.State.Needed ?? 0 };
    }

    public override async Task<Proto.CancelWaitForAllResponse> CancelWaitForAll(
        Proto.CancelWaitForAllRequest request, ServerCallContext context)
    {
        await ChangeQuorumAsync(new QuorumChange.CancelWaitForAll(), context.CancellationToken);
        return new Proto.CancelWaitForAllResponse();
    }

    /// <summary>Starts leaving the cluster. The response to this call is still sent.</summary>
    public override async Task<Proto.LeaveResponse> Leave(Proto.LeaveRequest request, ServerCallContext context)
    {
        if (!request.Force && getResources() is { } resources) StopCommandChecks.RequireNoPins(resources, resources.Self);
        if (!request.Force) await RequireConsentAsync("node stop", context.CancellationToken);
        leave();
        return new Proto.LeaveResponse();
    }

    public override async Task<Proto.PreviewLeaveResponse> PreviewLeave(Proto.PreviewLeaveRequest request, ServerCallContext context) =>
        (await host.InvokeAsync(static loop => LeavePreview.Capture(loop.Node, loop.Now), context.CancellationToken)
            .WithStoppedAsRpcError()).ToProto();

    public override async Task<Proto.StopClusterResponse> StopCluster(Proto.StopClusterRequest request, ServerCallContext context)
    {
        if (!request.Force && getResources() is { } resources) StopCommandChecks.RequireNoPins(resources, node: null);
        if (!request.Force) await RequireConsentAsync("cluster stop", context.CancellationToken);
        if (!request.Force
            && await host
                .QueryAsync(static ring => !ring.Node.Quorum.IsQuorate || ring.Node.IsAnyDaemonRestarting, context.CancellationToken)
                .WithStoppedAsRpcError())
            throw RichError.Of(
                StatusCode.FailedPrecondition,
                "STOP_REFUSED",
                "no daemon was stopped: this node has no quorum or a daemon is restarting, so the stop could miss running resources. "
                + "Check mbr status, or run: mbr cluster stop --force").ToException();
        var (node, quorum, isSent) = await host
            .InvokeAsync(static loop => (loop.Node, loop.Node.Quorum, loop.Node.StopCluster(loop.Now, loop)), context.CancellationToken)
            .WithStoppedAsRpcError();
        if (!isSent)
            throw RichError.Of(
                StatusCode.FailedPrecondition,
                "STOP_REFUSED",
                "no daemon was stopped: a member does not run the cluster's protocol version. Run mbr node stop on each node.")
                .ToException();
        var names = quorum.Members.ToLookup(static member => member.IsPresent, member => configuration.GetDisplayName(member.Node));
        var response = new Proto.StopClusterResponse { Members = { names[true] }, Absent = { names[false] } };
        if (!request.Wait) return response;
        await host.Completion.WaitAsync(context.CancellationToken);

        // The ring thread has ended, so the node can be read here.
        response.Unconfirmed.Add(names[true].Except(node.ListStoppedNodes().Select(configuration.GetDisplayName)));
        response.Unaccounted.Add(node.ListNodesMissedByStop().Select(configuration.GetDisplayName));
        foreach (var resource in node.Resources.Resources.Where(static each => each.ListOccupiedNodes().Any()))
            (resource is { IsHeld: false, PinnedBy: null } ? response.Remaining : response.Held).Add(resource.Spec.Name);
        return response;
    }

    private async Task RequireConsentAsync(string command, CancellationToken cancellationToken)
    {
        if (await guards.AskAsync(cancellationToken) is { Count: > 0 } objections)
            throw RichError.Of(
                StatusCode.FailedPrecondition,
                "STOP_REFUSED",
                $"the daemon was not stopped: {string.Join("; ", objections)}. Stop that program first, or run: mbr {command} --force")
                .ToException();
    }

    /// <summary>Reports what a reload of the files would change. If requested, also applies the changes that need no restart.</summary>
    public override async Task<Proto.ReloadResponse> Reload(Proto.ReloadRequest request, ServerCallContext context)
    {
        var response = await reload.RunAsync(request is { Apply: true, Everywhere: false }, context.CancellationToken)
            .WithStoppedAsRpcError();
        // If every member were still waiting for its keeper at the timeout, the old configuration would be reported as settled.
        if (request is { Apply: true, Everywhere: true } && response.Mistakes.Count == 0)
            response.Mistakes.Add(await reload.PrepareKeeperAsync(context.CancellationToken).WithStoppedAsRpcError());
        if (request is { Apply: true, Everywhere: true } && response.Mistakes.Count == 0)
        {
            await ReloadOnAllMembersAsync(context.CancellationToken).WithStoppedAsRpcError();
            response.Applied = true;
        }
        if (response.Applied) response.Cluster = await GetConfiguration(new Proto.GetConfigurationRequest(), context);
        return response;
    }

    public override async Task<Proto.GetConfigurationResponse> GetConfiguration(
        Proto.GetConfigurationRequest request, ServerCallContext context)
    {
        var (configuration, resources) = await host
            .QueryAsync(static ring => (ring.Node.Configuration, ring.Node.Resources), context.CancellationToken)
            .WithStoppedAsRpcError();
        return _protoConfiguration.ToProto(configuration, resources);
    }

    /// <summary>
    /// Asks every member to reload its configuration file. A member that does not respond in time shows up in the configuration report that
    /// follows.
    /// </summary>
    private async Task ReloadOnAllMembersAsync(CancellationToken cancellationToken)
    {
        var requestId = (ulong)Random.Shared.NextInt64(1, long.MaxValue);
        using var limit = new CancellationTokenSource(ClusterReloadTimeout, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellationToken);
        await host.InvokeAsync(loop => loop.Node.AskToRead(loop.Now, requestId, loop), cancellationToken);
        try
        {
            for (var revision = records.Configurations.LastRevision; ; revision = records.Configurations.LastRevision)
            {
                var (files, members) = await host.QueryAsync(
                    static ring => (ring.Node.Configuration.Files, ring.Node.View?.Members.Count), linked.Token);
                if (files.Count(file => file.ReloadRequestId == requestId) >= Math.Max(files.Count, 1) || members is null) return;
                await records.Configurations.WaitForNewerRevisionAsync(revision, linked.Token);
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // On timeout, the report uses the last state that each member sent.
        }
    }

    public override Task<Proto.WhoAmIResponse> WhoAmI(Proto.WhoAmIRequest request, ServerCallContext context) =>
        Task.FromResult(whoAmI(context, request.Can));

    private async Task ChangeQuorumAsync(QuorumChange change, CancellationToken cancellationToken)
    {
        var (tag, done) = records.Changes.Register();
        try
        {
            await host.InvokeAsync(loop => loop.Node.ChangeQuorum(loop.Now, change, tag, loop), cancellationToken).WithStoppedAsRpcError();
            var ended = await Task.WhenAny(done, host.Completion).WaitAsync(VoteChangeTimeout, time, cancellationToken);
            if (ended != done)
                throw ApiErrors.DaemonStopped(
                    "this node left the cluster before the change was decided. Check the current state on another node.");
            if (await done is { } refused)
                throw RichError
                    .Of(StatusCode.FailedPrecondition, "QUORUM_CHANGE_REFUSED", $"{protoQuorum.Format(refused)}. Nothing was changed.")
                    .ToException();
        }
        catch (TimeoutException)
        {
            throw RichError.Of(
                StatusCode.DeadlineExceeded,
                "QUORUM_CHANGE_PENDING",
                $"the change was not decided within {VoteChangeTimeout.TotalSeconds} s and may still take effect. "
                + $"Check the current state with: mbr quorum status.").ToException();
        }
        finally
        {
            records.Changes.Unregister(tag);
        }
    }
}
