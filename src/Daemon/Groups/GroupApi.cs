using Grpc.Core;
using Membership.Cpg;
using Membership.Daemon.Access;
using Membership.Daemon.Counting;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Grpc.Errors;
using Membership.Grpc.Server;
using Membership.KeeperContract;
using Microsoft.AspNetCore.Routing;
using Proto = Membership.V1;

namespace Membership.Daemon.Groups;

/// <summary>Implements GroupService (proto/membership/v1/group.proto): sessions for members of closed process groups, and listing and watching for non-members.</summary>
/// <remarks>Streams end with UNAVAILABLE when the daemon stops. A session ends on its own, after it has written its last receipt.</remarks>
[BindServiceMethod(typeof(GroupApiBinding), nameof(GroupApiBinding.BindService))]
internal sealed class GroupApi(GroupServices services, CancellationToken leaving) : Proto.GroupService.GroupServiceBase, IAbility
{
    /// <summary>The maximum number of concurrent group sessions.</summary>
    public const int SessionsMax = 1024;

    /// <summary>The maximum number of concurrent group watches.</summary>
    public const int WatchesMax = 256;

    /// <summary>The time that a slow client gets to read the reason for its disconnection before its stream is aborted.</summary>
    private static readonly TimeSpan CutGrace = TimeSpan.FromSeconds(5);

    private readonly StreamGate _sessions = new(SessionsMax, "groups are used by");
    private readonly StreamGate _watches = new(WatchesMax, "groups are watched by");
    private readonly ClientTable _table = new();
    private readonly KeptGroups _kept = new(services.Hub, services.Time);

    /// <summary>The number of open group sessions.</summary>
    public int SessionCount => _sessions.Count;

    void IAbility.Serve(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    IEnumerable<Task> IAbility.Start(CancellationToken cancellationToken) => [WatchStallsAsync(cancellationToken)];

    Task IAbility.EndCallsAsync() => SessionsEndAsync();

    int IAbility.CallsLeft => SessionCount;

    /// <summary>The number of open group watches.</summary>
    public int WatchCount => _watches.Count;

    /// <summary>True while events of at least one group are still recorded for a disconnected client.</summary>
    public bool KeepsGroups => _kept.Any;

    /// <summary>Statistics about group sessions and watches, for telemetry.</summary>
    public ClientsNow Clients => new(SessionCount + WatchCount, _table.UnreadBytes, _sessions.Gone + _watches.Gone, _sessions.Cut + _watches.Cut, services.Cuts.Since);

    /// <summary>Rejects new sessions and completes when all open sessions have written their last receipt. Call it after <c>leaving</c> is cancelled and the ring thread has stopped.</summary>
    public Task SessionsEndAsync() => _sessions.CloseAsync(ApiErrors.LeavingSentence);

    /// <summary>Disconnects clients that stop reading, and stops recording groups for clients that do not reconnect in time. Runs until cancelled.</summary>
    public Task WatchStallsAsync(CancellationToken cancellationToken) => Task.WhenAll(_table.WatchStallsAsync(services.Time, cancellationToken), ReleaseKeptAsync(cancellationToken));

    /// <summary>Handles the Session RPC. Requests and responses stay serialized to avoid allocations (see <see cref="SessionRequest"/> and <see cref="GroupEncoder"/>).</summary>
    public async Task Session(IAsyncStreamReader<SessionRequest> requestStream, IServerStreamWriter<EncodedResponse> responseStream, ServerCallContext context)
    {
        using var open = _sessions.Enter();
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken);
        using var session = new GroupSession(services, _table.NextId(), context.GetUnixPeer());
        using var listed = _table.Add(session);
        using var paced = services.Log.Pace.Add(session.Place);
        var writing = session.WriteAllAsync(responseStream, ends.Token);
        var reading = session.ReadAllAsync(requestStream, ends.Token, leaving);
        IReadOnlyList<string> groups = [];
        try
        {
            await Task.WhenAny(writing, session.Cut);
        }
        finally
        {
            groups = await LeaveAllAsync(session);
        }
        var cutReason = session.CutReason;   // A later disconnect is irrelevant: the session has left its groups.
        if (cutReason is not null)
        {
            var then = $"The client must open a new session and rejoin. For {KeptGroups.KeepFor.TotalSeconds} s it can read the missed events by watching its groups from the resume position that it was sent";
            services.Cuts.Add(open, Caller.Of(context).Identity, $"its session {Printable.Value(session.Name)} ({ClientCuts.Name(groups)})", cutReason, then);
            await Task.WhenAny(writing, Task.Delay(CutGrace, services.Time, ends.Token));
        }
        var isCutShort = !writing.IsCompleted;
        await ends.CancelAsync();
        await ((Task)reading).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (isCutShort || cutReason is not null) await ((Task)writing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (cutReason is not null) Task.WhenAll(writing, reading).LogOnFailure("a group session that was disconnected");
        if (cutReason is null) await Task.WhenAll(writing, reading);
        else if (isCutShort) throw RichError.Of(StatusCode.ResourceExhausted, "SESSION_CUT", $"{cutReason} {GroupResumption.SessionGoesOnWithoutCut}").ToException();
    }

    /// <inheritdoc/>
    public override async Task<Proto.ListGroupsResponse> ListGroups(Proto.ListGroupsRequest request, ServerCallContext context)
    {
        var page = new GroupPage(request);
        return await services.Host.QueryAsync(ring => page.Of(ring.Node.Groups.Groups, ring.Node.Groups.MembersOf), context.CancellationToken).OrStopped();
    }

    /// <inheritdoc/>
    public override async Task<Proto.GetGroupResponse> GetGroup(Proto.GetGroupRequest request, ServerCallContext context)
    {
        var (members, view) = await services.Host.QueryAsync(ring => (ring.Node.Groups.MembersOf(request.Group), ring.Node.View), context.CancellationToken).OrStopped();
        if (members.Count == 0)
            throw RichError.Of(StatusCode.NotFound, "GROUP_NOT_FOUND", $"group {Printable.Value(request.Group)} has no members. List the existing groups with: mbr group list.").ToException();
        var response = new Proto.GetGroupResponse { Group = GroupPage.Describe(request.Group, members, withMembers: true) };
        if (view is not null) response.View = new Proto.View { Id = view.Id.ToString(), Number = view.Number };
        return response;
    }

    /// <summary>Handles the WatchGroup RPC with pre-serialized responses.</summary>
    public async Task WatchGroup(Proto.WatchGroupRequest request, IServerStreamWriter<EncodedResponse> responseStream, ServerCallContext context)
    {
        if (GroupName.Check(request.Group) is { } why) throw ApiErrors.Invalid(GroupRefusal.BadName, why);
        using var open = _watches.Enter();
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken);
        var watch = new GroupWatch(services, request);
        using var listed = _table.Add(watch);
        using var paced = services.Log.Pace.Add(watch.Place);
        await watch.BeginAsync();
        var writing = watch.WriteAllAsync(responseStream, ends.Token);
        try
        {
            await Task.WhenAny(writing, watch.Cut);
        }
        finally
        {
            await OnRingThreadAsync(loop =>
            {
                _kept.Keep(loop, request.Group);   // Keep recording, so that a client that lost its connection can resume too.
                watch.End(loop);
            });
        }
        if (watch.CutReason is not { } cutReason)
        {
            await writing;
            return;
        }
        services.Cuts.Add(open, Caller.Of(context).Identity, $"its watch of group {Printable.Text(request.Group)}", cutReason, $"For {KeptGroups.KeepFor.TotalSeconds} s the client can restart the watch from the resume position that it was sent");
        await Task.WhenAny(writing, Task.Delay(CutGrace, services.Time, ends.Token));
        var isCutShort = !writing.IsCompleted;
        await ends.CancelAsync();
        await ((Task)writing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        writing.LogOnFailure("a group watch that was disconnected");
        if (isCutShort) throw RichError.Of(StatusCode.ResourceExhausted, "WATCH_CUT", $"{cutReason} Restart the watch after the position of the last event received.").ToException();
    }

    // Removes the session from all groups. Returns the groups that it had joined or had asked to join.
    private async Task<IReadOnlyList<string>> LeaveAllAsync(GroupSession session)
    {
        IReadOnlyList<string> groups = [];
        await OnRingThreadAsync(loop =>
        {
            groups = services.Hub.GroupsOf(session.Id);
            if (session.CutReason is not null)
            {
                foreach (var group in groups.TakeLast(KeptGroups.Max)) _kept.Keep(loop, group);
            }
            services.Hub.EndSession(session.Id);
            loop.Node.EndSession(loop.Now, session.Id, loop);
        });
        return groups;
    }

    private async Task ReleaseKeptAsync(CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(KeptGroups.ReleasePace, services.Time);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken))
            {
                if (_kept.Any) await OnRingThreadAsync(_kept.ReleaseDue);
            }
        }
        catch (OperationCanceledException)
        {
            // The daemon is shutting down.
        }
    }

    // Runs the action on the ring thread even if the RPC that needs it has been cancelled.
    private async Task OnRingThreadAsync(Action<RingLoop> act)
    {
        try
        {
            await services.Host.ActAsync(act, CancellationToken.None);
        }
        catch (RingStoppedException)
        {
            // The ring thread has stopped, so the groups no longer exist and need no cleanup.
        }
    }
}

/// <summary>Binds <see cref="GroupApi"/> like the generated gRPC code, except that the streaming methods use serialized bytes instead of message objects.</summary>
internal static class GroupApiBinding
{
    /// <summary>Registers the service methods. gRPC finds this method by name through <see cref="BindServiceMethodAttribute"/>.</summary>
    public static void BindService(ServiceBinderBase binder, GroupApi? service) =>
        Proto.GroupService.BindService(new StreamReplacer(binder, service), service);

    private sealed class StreamReplacer(ServiceBinderBase inner, GroupApi? service) : ForwardingBinder(inner)
    {
        public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method, DuplexStreamingServerMethod<TRequest, TResponse>? handler)
        {
            if (method is Method<Proto.GroupRequest, Proto.GroupResponse> session)
                Inner.AddMethod(
                    new Method<SessionRequest, EncodedResponse>(session.Type, session.ServiceName, session.Name, SessionRequest.Marshaller, EncodedResponse.Marshaller),
                    service is null ? null : new DuplexStreamingServerMethod<SessionRequest, EncodedResponse>(service.Session));
            else base.AddMethod(method, handler);
        }

        public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method, ServerStreamingServerMethod<TRequest, TResponse>? handler)
        {
            if (method is Method<Proto.WatchGroupRequest, Proto.WatchGroupResponse> watch)
                Inner.AddMethod(Encoded(watch), service is null ? null : new ServerStreamingServerMethod<Proto.WatchGroupRequest, EncodedResponse>(service.WatchGroup));
            else base.AddMethod(method, handler);
        }
    }
}
