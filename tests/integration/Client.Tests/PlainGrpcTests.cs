using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Membership.Grpc.Errors;
using Membership.Grpc.Unix;
using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests the leases of clients that use the gRPC API without an SDK.</summary>
[Trait("Depth", "daemons")]
[Collection(nameof(RunsAlone))]
public sealed class PlainGrpcTests(DualTransportCluster cluster) : IClassFixture<DualTransportCluster>, IDisposable
{
    private const uint LeaseMs = 60_000;
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(45);

    private readonly GrpcChannel _first = UnixChannel.Open(cluster.Daemons.GetSocketPath(1));
    private readonly GrpcChannel _second = UnixChannel.Open(cluster.Daemons.GetSocketPath(2));

    private LockService.LockServiceClient Here => new(_first);

    private LockService.LockServiceClient There => new(_second);

    public void Dispose()
    {
        _first.Dispose();
        _second.Dispose();
    }

    [Theory]
    [InlineData("close", true)]
    [InlineData("half-close", false)]
    [InlineData("cancel", false)]
    public async Task Only_a_deliberate_end_of_the_call_releases_its_locks(string end, bool isReleased)
    {
        var name = $"ended by {end}";
        using var call = Here.Hold(deadline: DateTime.UtcNow + TestTimeout);
        await call.RequestStream.WriteAsync(new HoldRequest { Hello = new LockHello { LeaseMs = LeaseMs } });
        await call.RequestStream.WriteAsync(new HoldRequest { Acquire = new LockAcquire { Request = 1, Name = name } });
        for (var (isGranted, isCovered) = (false, false); !isCovered;)
        {
            await call.RequestStream.WriteAsync(new HoldRequest { Ask = new LockAsk() });
            Assert.True(await call.ResponseStream.MoveNext());
            isGranted |= call.ResponseStream.Current.Granted is not null;
            isCovered = isGranted && call.ResponseStream.Current.Time?.ChosenRunMs > 0;
        }

        if (end == "close") await call.RequestStream.WriteAsync(new HoldRequest { Close = new LockClose() });
        else await call.RequestStream.CompleteAsync();
        if (end == "cancel") call.Dispose();

        var rival = await There.TryLockAsync(new TryLockRequest { Name = name, WaitMs = isReleased ? LeaseMs / 2 : 700 });
        Assert.Equal(isReleased, rival.Granted is not null);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Isolated_daemon_confirms_no_unlock_and_reports_no_lock_as_busy(bool hasNoticed)
    {
        await using var own = new Namespaces.LoopbackCluster(nodes: 3);
        await own.StartAllAsync();
        using var channel = UnixChannel.Open(own.GetSocketPath(1));
        var locks = new LockService.LockServiceClient(channel);
        var held = await locks.TryLockAsync(new TryLockRequest { Name = "orders", LeaseMs = LeaseMs, WaitMs = 20_000 });
        var quorum = new QuorumService.QuorumServiceClient(channel);
        Task WaitForLossOfQuorumAsync() => Namespaces.Eventually.HoldsAsync(
            "the loss of quorum", TestTimeout, async () => !(await quorum.GetQuorumAsync(new GetQuorumRequest())).Quorum.Quorate);

        own.Kill(2);
        own.Kill(3);
        if (hasNoticed) await WaitForLossOfQuorumAsync();

        Assert.Equal("LOCKS_RESERVED", await GetErrorCodeAsync(locks.UnlockAsync(new UnlockRequest { Session = held.Session })));
        var request = new TryLockRequest { Name = "other", WaitMs = 50 };
        await WaitForLossOfQuorumAsync();
        Assert.Equal(LockRefusal.NotQuorate, (await locks.TryLockAsync(request)).Refused.Reason);
        Assert.Equal(LockRefusal.NotQuorate, (await locks.TryLockAsync(new TryLockRequest(request) { LeaseMs = LeaseMs })).Refused.Reason);
    }

    [Fact]
    public void Group_lease_follows_the_lock_lease_unless_it_is_set()
    {
        var options = new MembershipClientOptions { LockLease = TimeSpan.FromSeconds(2) };

        Assert.Equal((2000U, 0U), (options.GroupLeaseMilliseconds, (options with { GroupLease = TimeSpan.Zero }).GroupLeaseMilliseconds));
    }

    [Fact]
    public async Task Unary_lock_with_a_lease_is_renewed_and_released_at_any_daemon()
    {
        var request = new TryLockRequest { Name = "moving", LeaseMs = LeaseMs, WaitMs = 20_000 };
        var held = await Here.TryLockAsync(request);
        var renewal = new ExtendLocksRequest { Session = held.Session };

        Assert.Equal(LeaseMs, held.LeftMs);
        Assert.Equal(LeaseMs, (await There.ExtendLocksAsync(renewal)).RunMs);
        Assert.Equal(LockRefusal.Busy, (await Here.TryLockAsync(new TryLockRequest(request) { WaitMs = 0 })).Refused.Reason);
        Assert.Equal(LockRefusal.Busy, (await Here.TryLockAsync(new TryLockRequest(request) { WaitMs = 50 })).Refused.Reason);
        await Here.UnlockAsync(new UnlockRequest { Session = held.Session });

        Assert.True((await There.TryLockAsync(request)).Granted.Token > held.Granted.Token);
        Assert.Equal("LOCKS_LOST", await GetErrorCodeAsync(Here.ExtendLocksAsync(renewal)));
        Assert.Equal("LOCKS_LOST", await GetErrorCodeAsync(Here.ExtendLocksAsync(renewal)));
    }

    [Fact]
    public async Task Invalid_unary_requests_are_refused()
    {
        var request = new TryLockRequest { Name = "invalid", LeaseMs = LeaseMs, WaitMs = 20_000 };
        var session = (await Here.TryLockAsync(request)).Session;

        Assert.Equal("LOCK_INVALID", await GetErrorCodeAsync(Here.TryLockAsync(new TryLockRequest(request) { Session = session })));
        Assert.Equal("LOCK_LEASE_TOO_LONG", await GetErrorCodeAsync(Here.TryLockAsync(new TryLockRequest(request) { LeaseMs = ~0U })));
        foreach (var name in (string[])["..", session[1..], session + "!", session[..(session.LastIndexOf('.') + 1)]])
            Assert.Equal("LOCK_SESSION_UNKNOWN", await GetErrorCodeAsync(Here.UnlockAsync(new UnlockRequest { Session = name })));
    }

    [Fact]
    public async Task Unary_lock_with_a_lease_survives_a_crash_of_the_only_daemon_and_expires_without_renewals()
    {
        await using var single = new Namespaces.LoopbackCluster(nodes: 1);
        await single.StartAllAsync();
        using var channel = UnixChannel.Open(single.GetSocketPath(1));
        var locks = new LockService.LockServiceClient(channel);
        var held = await locks.TryLockAsync(new TryLockRequest { Name = "orders", LeaseMs = LeaseMs, WaitMs = 20_000 });

        single.Kill(1);
        await single.StartAllAsync();

        var renewal = new ExtendLocksRequest { Session = held.Session };
        await Namespaces.Eventually.HoldsAsync(
            "a renewal", TestTimeout, async () => await GetErrorCodeAsync(locks.ExtendLocksAsync(renewal)) is null);
        Assert.Equal(held.Granted.Token, (await locks.ListLocksAsync(new ListLocksRequest())).Locks[0].Holders[0].Token);
        var brief = new TryLockRequest { Name = "brief", LeaseMs = 1500, WaitMs = 20_000 };
        renewal.Session = (await locks.TryLockAsync(brief)).Session;
        Assert.NotNull((await locks.TryLockAsync(brief)).Granted);
        Assert.Equal("LOCKS_LOST", await GetErrorCodeAsync(locks.ExtendLocksAsync(renewal)));
    }

    [Fact]
    public async Task Silent_member_leaves_when_its_lease_ends_while_one_without_a_lease_and_an_idle_sdk_client_stay()
    {
        await using var client = MembershipClient.Create(
            cluster.CreateClientOptions(Transport.FastPath, 2) with { LockLease = TimeSpan.FromSeconds(1) });
        await using var group = await client.JoinAsync("leased");
        using var patient = await JoinAsync(group.Name, leaseMs: 0);

        using var frozen = await JoinAsync(group.Name, leaseMs: 1500);

        var left = Assert.IsType<GroupUpdate.MembersChanged>((await GroupUpdateReader.ReadAsync(group, 4, TestTimeout))[^1]);
        Assert.Equal((GroupReason.ProcessDown, 2), (left.Reason, left.Members.Count));
        Assert.True(await frozen.ResponseStream.ReadAllAsync().AnyAsync(static response => response.Events[^1].Cut is not null));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(100)]
    [InlineData(1 << 20)]
    public async Task Trace_context_travels_beside_the_unchanged_payload_of_its_own_message(int size)
    {
        const string Context = "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01";
        await using var client = cluster.CreateClient(Transport.FastPath, 2);
        await using var group = await client.JoinAsync($"traced {size}");
        using var sender = await JoinAsync(group.Name, leaseMs: 0);
        var payload = ByteString.CopyFromUtf8(new string('x', size));

        foreach (var context in (string[])["", Context, "malformed"])
            await sender.RequestStream.WriteAsync(
                new GroupRequest { Send = new SendToGroup { Handle = 1, Payloads = { payload, payload }, Traceparent = context } });

        var messages = (await GroupUpdateReader.ReadAsync(group, 8, TestTimeout)).OfType<GroupUpdate.Message>().ToList();
        Assert.Equal([null, null, Context, Context, null, null], messages.Select(static message => message.TraceParent));
        Assert.All(messages, message => Assert.True(message.Payload.Span.SequenceEqual(payload.Span)));
    }

    [Fact]
    public async Task Request_that_takes_longer_than_the_group_lease_to_arrive_is_answered()
    {
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await socket.ConnectAsync(new UnixDomainSocketEndPoint(cluster.Daemons.GetSocketPath(1)));
        using var handler = new SocketsHttpHandler { UseProxy = false, ConnectCallback = (_, _) => new(new NetworkStream(socket)) };
        using var http = new HttpClient(handler) { Timeout = TestTimeout };
        (http.DefaultRequestVersion, http.DefaultVersionPolicy) = (HttpVersion.Version20, HttpVersionPolicy.RequestVersionExact);
        using var content = new SlowRequests { Headers = { ContentType = new("application/grpc") } };

        using var response = await http.PostAsync(new Uri("http://localhost/membership.v1.GroupService/Session"), content);

        Assert.Contains("ALREADY_OPEN", await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    private static async Task<string?> GetErrorCodeAsync<T>(AsyncUnaryCall<T> call) =>
        await Record.ExceptionAsync(() => call.ResponseAsync.WaitAsync(TestTimeout)) is { } failure
            ? RichError.From(Assert.IsType<RpcException>(failure))?.Reason ?? failure.Message
            : null;

    private async Task<AsyncDuplexStreamingCall<GroupRequest, GroupResponse>> JoinAsync(string group, uint leaseMs)
    {
        var call = new GroupService.GroupServiceClient(_first).Session(deadline: DateTime.UtcNow + TestTimeout);
        await call.RequestStream.WriteAsync(new GroupRequest { Open = new OpenSession { LeaseMs = leaseMs } });
        await call.RequestStream.WriteAsync(new GroupRequest { Join = new JoinGroup { Handle = 1, Group = group, WithoutOwn = true } });
        return call;
    }

    /// <summary>Opens a group session with a lease of a second, and then takes three seconds to repeat that request.</summary>
    private sealed class SlowRequests : HttpContent
    {
        protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context)
        {
            var open = new GroupRequest { Open = new OpenSession { LeaseMs = 1000, Name = "slow sender" } }.ToByteArray();
            byte[] frame = [0, 0, 0, 0, (byte)open.Length, .. open];
            await stream.WriteAsync(frame);
            foreach (var part in frame.Chunk(1))
            {
                await stream.WriteAsync(part);
                await stream.FlushAsync();
                await Task.Delay(TimeSpan.FromSeconds(3) / frame.Length, TimeProvider.System);
            }
        }

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }
    }
}
