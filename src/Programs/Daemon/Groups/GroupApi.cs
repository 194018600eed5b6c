using Grpc.Core;
using Membership.Cpg;
using Membership.Daemon.Access;
using Membership.Daemon.Metrics;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Grpc.Errors;
using Membership.Grpc.Server;
using Membership.KeeperContract;
using Membership.Requests;
using Microsoft.AspNetCore.Routing;
using Proto = Membership.V1;

namespace Membership.Daemon.Groups;

/// <summary>
/// Implements GroupService (proto/membership/v1/group.proto): sessions for members of closed process groups, and listing and watching for
/// non-members.
/// </summary>
/// <remarks>Streams end with UNAVAILABLE when the daemon stops. A session ends on its own, after it has written its last receipt.</remarks>
[BindServiceMethod(typeof(GroupApiBinding), nameof(GroupApiBinding.BindService))]
internal sealed class GroupApi(GroupClientDependencies services, CancellationToken leaving)
    : Proto.GroupService.GroupServiceBase, IDaemonModule
{
    /// <summary>The maximum number of concurrent group sessions.</summary>
    public const int SessionsMax = 1024;

    /// <summary>The maximum number of concurrent group watches.</summary>
    public const int WatchesMax = 256;

    /// <summary>The time that a slow client gets to read the reason for its disconnection before its stream is aborted.</summary>
    private static readonly TimeSpan DisconnectGracePeriod = TimeSpan.FromSeconds(5);

    private readonly StreamLimiter _sessionLimiter = new(SessionsMax, "groups are used by");
    private readonly StreamLimiter _watchLimiter = new(WatchesMax, "groups are watched by");
    private readonly GroupClientRegistry _clientRegistry = new();
    private readonly RetainedGroups _retainedGroups = new(services.Router, services.Time);

    /// <summary>The number of open group sessions.</summary>
    public int SessionCount => _sessionLimiter.OpenCount;

    void IDaemonModule.MapServices(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    IEnumerable<Task> IDaemonModule.Start(CancellationToken cancellationToken) => [MonitorClientsAsync(cancellationToken)];

    Task IDaemonModule.DrainCallsAsync() => DrainSessionsAsync();

    int IDaemonModule.OpenCallCount => SessionCount;

    /// <summary>The number of open group watches.</summary>
    public int WatchCount => _watchLimiter.OpenCount;

    /// <summary>True while events of at least one group are still recorded for a disconnected client.</summary>
    public bool HasRetainedGroups => _retainedGroups.Any;

    /// <summary>Statistics about group sessions and watches, for telemetry.</summary>
    public ClientStreamStats ClientStats =>
        new(
            SessionCount + WatchCount, _clientRegistry.UnreadBytes, _sessionLimiter.ClosedCount + _watchLimiter.ClosedCount,
            _sessionLimiter.DisconnectedAsSlowCount + _watchLimiter.DisconnectedAsSlowCount, services.SlowClients.TimeSinceLastDisconnect);

    /// <summary>
    /// Rejects new sessions and completes when all open sessions have written their last receipt. Call it after <c>leaving</c> is cancelled
    /// and the ring thread has stopped.
    /// </summary>
    public Task DrainSessionsAsync() => _sessionLimiter.CloseAndDrainAsync(ApiErrors.LeavingMessage);

    /// <summary>
    /// Disconnects clients that stop reading, and stops recording groups for clients that do not reconnect in time. Runs until cancelled.
    /// </summary>
    public Task MonitorClientsAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(_clientRegistry.MonitorStallsAsync(services.Time, cancellationToken), ExpireRetainedGroupsAsync(cancellationToken));

    /// <summary>
    /// Handles the Session RPC. Requests and responses stay serialized to avoid allocations (see <see cref="GroupSessionRequest"/> and
    /// <see cref="GroupResponseEncoder"/>).
    /// </summary>
    public async Task Session(
        IAsyncStreamReader<GroupSessionRequest> requestStream,
        IServerStreamWriter<EncodedResponse> responseStream,
        ServerCallContext context)
    {
        using var open = _sessionLimiter.AdmitStream();
        using var callCancellation = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken);
        using var session = new GroupSession(services, _clientRegistry.NextSessionId(), context.GetUnixPeer());
        using var registration = _clientRegistry.Add(session);
        using var backpressureRegistration = services.Log.Backpressure.TrackReader(session.Cursor);
        context.OnRequestProgress(session.RenewLease);
        var writing = session.WriteAllAsync(responseStream, callCancellation.Token);
        var reading = session.ReadAllAsync(requestStream, callCancellation.Token, leaving);
        IReadOnlyList<string> groups = [];
        try
        {
            await Task.WhenAny(writing, session.Disconnected);
        }
        finally
        {
            groups = await LeaveAllGroupsAsync(session);
        }
        var disconnectReason = session.DisconnectReason;   // A later disconnect is irrelevant: the session has left its groups.
        if (disconnectReason is not null)
        {
            var nextStep = $"The client must open a new session and rejoin. For {RetainedGroups.RetentionPeriod.TotalSeconds} s it can "
                + $"read the missed events by watching its groups from the resume position that it was sent";
            services.SlowClients.RecordDisconnect(
                open, ApiCaller.From(context).Identity,
                $"its session {Printable.Quote(session.ClientName)} ({SlowClientLog.FormatGroupList(groups)})", disconnectReason, nextStep);
            await Task.WhenAny(writing, Task.Delay(DisconnectGracePeriod, services.Time, callCancellation.Token));
        }
        var isWriteAborted = !writing.IsCompleted;
        await callCancellation.CancelAsync();
        await ((Task)reading).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (isWriteAborted || disconnectReason is not null) await ((Task)writing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (disconnectReason is not null) Task.WhenAll(writing, reading).LogOnFailure("a group session that was disconnected");
        if (disconnectReason is null) await Task.WhenAll(writing, reading);
        else if (isWriteAborted)
            throw RichError
                .Of(
                    StatusCode.ResourceExhausted, "SESSION_CUT",
                    $"{disconnectReason} {GroupResumeMessages.SessionRecoveryTextWithoutPosition}")
                .ToException();
    }

    /// <inheritdoc/>
    public override async Task<Proto.ListGroupsResponse> ListGroups(Proto.ListGroupsRequest request, ServerCallContext context)
    {
        var page = new GroupListPage(request);
        return await services.Host
            .QueryAsync(ring => page.Build(ring.Node.Groups.GroupNames, ring.Node.Groups.MembersOf), context.CancellationToken)
            .WithStoppedAsRpcError();
    }

    /// <inheritdoc/>
    public override async Task<Proto.GetGroupResponse> GetGroup(Proto.GetGroupRequest request, ServerCallContext context)
    {
        var (members, clients, view) = await services.Host
            .QueryAsync(
                ring =>
                    (ring.Node.Groups.MembersOf(request.Group), GroupProtoConverter.ListClients(ring.Node.Groups, request), ring.Node.View),
                context.CancellationToken)
            .WithStoppedAsRpcError();
        if (members.Count == 0)
            throw RichError
                .Of(
                    StatusCode.NotFound, "GROUP_NOT_FOUND",
                    $"group {Printable.Quote(request.Group)} has no members. List the existing groups with: mbr group list.")
                .ToException();
        var response = new Proto.GetGroupResponse { Group = GroupListPage.ToProto(request.Group, members, withMembers: true) };
        response.Clients.AddRange(clients);
        if (view is not null) response.View = new Proto.View { Id = view.Id.ToString(), Number = view.Number };
        return response;
    }

    /// <summary>Handles the WatchGroup RPC with pre-serialized responses.</summary>
    public async Task WatchGroup(
        Proto.WatchGroupRequest request, IServerStreamWriter<EncodedResponse> responseStream, ServerCallContext context)
    {
        if (GroupName.Validate(request.Group) is { } error) throw ApiErrors.InvalidArgument(GroupRejection.InvalidNameCode, error);
        using var open = _watchLimiter.AdmitStream();
        using var callCancellation = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken);
        var watch = new GroupWatch(services, request);
        using var registration = _clientRegistry.Add(watch);
        using var backpressureRegistration = services.Log.Backpressure.TrackReader(watch.Cursor);
        await watch.RegisterAsync();
        var writing = watch.WriteAllAsync(responseStream, callCancellation.Token);
        try
        {
            await Task.WhenAny(writing, watch.Disconnected);
        }
        finally
        {
            await RunOnRingThreadAsync(loop =>
            {
                _retainedGroups.Retain(loop, request.Group);   // Keep recording, so that a client that lost its connection can resume too.
                watch.Unregister(loop);
            });
        }
        if (watch.DisconnectReason is not { } disconnectReason)
        {
            await writing;
            return;
        }
        services.SlowClients.RecordDisconnect(
            open, ApiCaller.From(context).Identity, $"its watch of group {Printable.Escape(request.Group)}", disconnectReason,
            $"For {RetainedGroups.RetentionPeriod.TotalSeconds} s the client can restart the watch from the resume position that it "
            + $"was sent");
        await Task.WhenAny(writing, Task.Delay(DisconnectGracePeriod, services.Time, callCancellation.Token));
        var isWriteAborted = !writing.IsCompleted;
        await callCancellation.CancelAsync();
        await ((Task)writing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        writing.LogOnFailure("a group watch that was disconnected");
        if (isWriteAborted)
            throw RichError
                .Of(
                    StatusCode.ResourceExhausted, "WATCH_CUT",
                    $"{disconnectReason} Restart the watch after the position of the last event received.")
                .ToException();
    }

    // Removes the session from all groups. Returns the groups that it had joined or had asked to join.
    private async Task<IReadOnlyList<string>> LeaveAllGroupsAsync(GroupSession session)
    {
        IReadOnlyList<string> groups = [];
        await RunOnRingThreadAsync(loop =>
        {
            groups = services.Router.GetGroups(session.Id);
            if (session.DisconnectReason is not null)
            {
                foreach (var group in groups.TakeLast(RetainedGroups.RetainedGroupsMax)) _retainedGroups.Retain(loop, group);
            }
            services.Router.EndSession(session.Id);
            if (leaving.IsCancellationRequested) loop.Node.LeaveCacheGroups(loop.Now, loop);
            loop.Node.EndSession(loop.Now, session.Id, loop);
        });
        return groups;
    }

    private async Task ExpireRetainedGroupsAsync(CancellationToken cancellationToken)
    {
        var timer = new HousekeepingTimer(RetainedGroups.ExpiryCheckInterval, services.Time);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken))
            {
                if (_retainedGroups.Any) await RunOnRingThreadAsync(_retainedGroups.ReleaseExpired);
            }
        }
        catch (OperationCanceledException)
        {
            // The daemon is shutting down.
        }
    }

    // Runs the action on the ring thread even if the RPC that needs it has been cancelled.
    private async Task RunOnRingThreadAsync(Action<RingLoop> action)
    {
        try
        {
            await services.Host.InvokeAsync(action, CancellationToken.None);
        }
        catch (RingStoppedException)
        {
            // The ring thread has stopped, so the groups no longer exist and need no cleanup.
        }
    }
}

/// <summary>
/// Binds <see cref="GroupApi"/> like the generated gRPC code, except that the streaming methods use serialized bytes instead of message
/// objects.
/// </summary>
internal static class GroupApiBinding
{
    /// <summary>Registers the service methods. gRPC finds this method by name through <see cref="BindServiceMethodAttribute"/>.</summary>
    public static void BindService(ServiceBinderBase binder, GroupApi? service) =>
        Proto.GroupService.BindService(new SerializedStreamBinder(binder, service), service);

    private sealed class SerializedStreamBinder(ServiceBinderBase inner, GroupApi? service) : ForwardingBinder(inner)
    {
        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, DuplexStreamingServerMethod<TRequest, TResponse>? handler)
        {
            if (method is Method<Proto.GroupRequest, Proto.GroupResponse> session)
                Inner.AddMethod(
                    new Method<GroupSessionRequest, EncodedResponse>(
                        session.Type, session.ServiceName, session.Name, GroupSessionRequest.Marshaller, EncodedResponse.Marshaller),
                    service is null ? null : new DuplexStreamingServerMethod<GroupSessionRequest, EncodedResponse>(service.Session));
            else base.AddMethod(method, handler);
        }

        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, ServerStreamingServerMethod<TRequest, TResponse>? handler)
        {
            if (method is Method<Proto.WatchGroupRequest, Proto.WatchGroupResponse> watch)
                Inner.AddMethod(
                    WithEncodedResponses(watch),
                    service is null ? null : new ServerStreamingServerMethod<Proto.WatchGroupRequest, EncodedResponse>(service.WatchGroup));
            else base.AddMethod(method, handler);
        }
    }
}
