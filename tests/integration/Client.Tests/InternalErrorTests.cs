using Grpc.Core;
using Membership.Grpc.Server;
using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>
/// Tests a daemon that accepts every stream and then fails with an internal error. Each reconnect loop must give up and report that error.
/// </summary>
public sealed class InternalErrorTests : IAsyncLifetime
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(20);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("client-");
    private GrpcServer _server = null!;   // set by InitializeAsync
    private int _attempts;

    private string Socket => Path.Combine(_directory.FullName, "api.sock");

    public async Task InitializeAsync() => _server = await GrpcServer.StartAsync(new GrpcServerSettings { SocketPath = Socket }, map =>
    {
        map.MapGrpcService(new FailingLockService(CreateInternalError));
        map.MapGrpcService(new FailingGroupService(CreateInternalError));
        map.MapGrpcService(new FailingMembershipService(CreateInternalError));
        map.MapGrpcService(new FailingResourceService(CreateInternalError));
    }, CancellationToken.None);

    public async Task DisposeAsync()
    {
        await _server.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    [Theory]
    [InlineData("lock")]
    [InlineData("election")]
    [InlineData("join")]
    [InlineData("views")]
    [InlineData("resources")]
    [InlineData("serve")]
    public async Task Persistent_internal_error_reaches_the_caller_after_the_maximum_number_of_attempts(string operation)
    {
        await using var client = CreateClient(Socket);

        var failure = await Assert.ThrowsAsync<MembershipException>(() => StartOperationAsync(client, operation).WaitAsync(TestTimeout));

        AssertReportsInternalError(failure);
        Assert.Equal(InternalErrorRetryBudget.AttemptsMax, _attempts);
    }

    [Fact]
    public async Task Lock_session_does_not_migrate_between_failing_daemons_forever()
    {
        await using var client = CreateClient($"{Socket},{Socket}");

        AssertReportsInternalError(
            await Assert.ThrowsAsync<MembershipException>(() => client.Locks.AcquireAsync("orders").WaitAsync(TestTimeout)));
    }

    [Fact]
    public async Task An_election_gives_up_when_the_daemon_fails_after_every_grant()
    {
        await using var client = CreateClient(Socket);

        var electing = client.Locks.ElectAsync(FailingLockService.GrantedName, static (held, lost) =>
        {
            held.Write("leader"u8);
            return Task.Delay(Timeout.Infinite, lost);
        });

        AssertReportsInternalError(await Assert.ThrowsAsync<MembershipException>(() => electing.WaitAsync(TestTimeout)));
        Assert.Equal(InternalErrorRetryBudget.AttemptsMax, _attempts);
    }

    private static void AssertReportsInternalError(MembershipException failure)
    {
        Assert.Equal(MembershipReason.Internal, failure.Reason);
        Assert.Contains(nameof(DivideByZeroException), failure.Message, StringComparison.Ordinal);
    }

    private static MembershipClient CreateClient(string endpoint) => MembershipClient.Create(
        new MembershipClientOptions { Endpoint = endpoint, ReconnectDelayMin = TimeSpan.FromMilliseconds(1), CallTimeout = TestTimeout });

    private static Task StartOperationAsync(MembershipClient client, string operation) => operation switch
    {
        "lock" => client.Locks.AcquireAsync("orders"),
        "election" => client.Locks.ElectAsync("orders", static (_, _) => Task.CompletedTask),
        "join" => client.JoinAsync("orders"),
        "views" => client.WatchViewsAsync().CountAsync().AsTask(),
        "resources" => client.Resources.WatchAsync().CountAsync().AsTask(),
        "serve" => client.Resources.ServeAsync("report", static (_, _) => Task.CompletedTask, CancellationToken.None),
        _ => throw new ArgumentOutOfRangeException(nameof(operation)),
    };

    private DivideByZeroException CreateInternalError()
    {
        Interlocked.Increment(ref _attempts);
        return new DivideByZeroException();
    }

    private sealed class FailingLockService(Func<Exception> fail) : LockService.LockServiceBase
    {
        /// <summary>The name of a lock that the service grants. The internal error occurs only when the holder writes a value.</summary>
        public const string GrantedName = "granted";

        public override async Task Hold(IAsyncStreamReader<HoldRequest> requestStream, IServerStreamWriter<HoldResponse> responseStream,
            ServerCallContext context)
        {
            await responseStream.WriteAsync(new HoldResponse { Opened = new LockOpened { Session = "session" } });
            while (await requestStream.MoveNext(context.CancellationToken))
            {
                var request = requestStream.Current;
                if (request.Hello is not null) continue;
                if (request.Resume is not null) await responseStream.WriteAsync(new HoldResponse { Resumed = new LockResumed() });
                await responseStream.WriteAsync(request switch
                {
                    { Ask: { } ask } => new HoldResponse { Time = new LockTime { Sent = ask.Sent, RunMs = 60_000 } },
                    { Acquire: { Name: GrantedName } acquire } =>
                        new HoldResponse { Granted = new() { Request = acquire.Request, Token = 1 } },
                    _ => throw fail(),
                });
            }
        }
    }

    private sealed class FailingGroupService(Func<Exception> fail) : GroupService.GroupServiceBase
    {
        public override async Task Session(IAsyncStreamReader<GroupRequest> requestStream,
            IServerStreamWriter<GroupResponse> responseStream, ServerCallContext context)
        {
            await requestStream.MoveNext(context.CancellationToken);
            var opened = new SessionOpened { Self = new GroupMember { Node = 1, Session = 1 }, Boot = "00000000000000a1" };
            await responseStream.WriteAsync(new GroupResponse { Events = { new GroupEvent { Opened = opened } } });
            await requestStream.MoveNext(context.CancellationToken);
            throw fail();
        }
    }

    private sealed class FailingMembershipService(Func<Exception> fail) : MembershipService.MembershipServiceBase
    {
        public override async Task WatchViews(WatchViewsRequest request, IServerStreamWriter<WatchViewsResponse> responseStream,
            ServerCallContext context)
        {
            await responseStream.WriteAsync(new WatchViewsResponse { View = new View { Revision = 1 } });
            throw fail();
        }
    }

    private sealed class FailingResourceService(Func<Exception> fail) : ResourceService.ResourceServiceBase
    {
        public override async Task WatchResources(
            WatchResourcesRequest request, IServerStreamWriter<WatchResourcesResponse> responseStream, ServerCallContext context)
        {
            await responseStream.WriteAsync(new WatchResourcesResponse { Table = new ResourceTable() });
            throw fail();
        }

        public override Task Serve(IAsyncStreamReader<ServeRequest> requestStream, IServerStreamWriter<ServeResponse> responseStream,
            ServerCallContext context) =>
            throw fail();
    }
}
