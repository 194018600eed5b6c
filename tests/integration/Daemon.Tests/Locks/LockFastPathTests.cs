using System.Diagnostics;
using Grpc.Core;
using Membership.Daemon.Tests.Groups;
using Membership.V1;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Daemon.Tests.Locks;

/// <summary>Tests lock clients that use the local fast-path socket.</summary>
[Collection(NonParallelCollection.Name)]   // sessions must renew their leases in real time
[Trait("Depth", "daemons")]
public sealed class LockFastPathTests
{
    /// <summary>
    /// A client that disconnects without closing its session may still be using its locks, and is entitled to until its lease expires.
    /// </summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Client_that_disconnects_without_closing_keeps_its_locks_until_its_lease_expires(bool closesCleanly)
    {
        await using var daemons = await InProcessCluster.StartAsync(1, timing: "lan");
        using var channel = daemons[0].OpenChannel();
        var service = new LockService.LockServiceClient(channel);
        using var call = service.Hold();
        await using var fastPath = await ConnectFastPathAsync(daemons[0], call);
        var (requestedAt, leaseDuration) = await AcquireAsync(fastPath);

        if (closesCleanly) await fastPath.WriteAsync(new HoldRequest());
        else await fastPath.DisposeAsync();
        using var next = service.Hold();
        await using var other = await ConnectFastPathAsync(daemons[0], next);
        await AcquireAsync(other);

        if (closesCleanly) Assert.Equal(StatusCode.OK, await WaitForStatusAsync(call));
        else
            Assert.True(
                Stopwatch.GetElapsedTime(requestedAt) > leaseDuration,
                $"another client got the lock after {Stopwatch.GetElapsedTime(requestedAt)}, but the previous holder's lease was "
                + $"{leaseDuration}");
    }

    /// <summary>
    /// The daemon's clock for delays is frozen in this test, so the call would never end if the daemon first waited for the client process
    /// to exit. During such a wait, the client's requests would go unanswered.
    /// </summary>
    [Theory]
    [InlineData(false, StatusCode.Aborted)]
    [InlineData(true, StatusCode.InvalidArgument)]
    public async Task Client_is_notified_immediately_when_the_daemon_ends_its_session(bool resumesUnknownSession, StatusCode code)
    {
        await using var daemons = await InProcessCluster.StartAsync(1, time: new FakeTimeProvider(), timing: "lan");
        using var channel = daemons[0].OpenChannel();
        using var call = new LockService.LockServiceClient(channel).Hold();
        await using var fastPath = await ConnectFastPathAsync(daemons[0], call);

        if (resumesUnknownSession) await fastPath.WriteAsync(new HoldRequest { Resume = new LockResume { Session = "none" } });

        Assert.Equal(code, (await Assert.ThrowsAsync<RpcException>(() => WaitForStatusAsync(call))).StatusCode);
    }

    private static async Task<TestFastPathClient> ConnectFastPathAsync(
        InProcessDaemon daemon, AsyncDuplexStreamingCall<HoldRequest, HoldResponse> call)
    {
        Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(InProcessCluster.WaitTimeout));
        var fastPath = await TestFastPathClient.ConnectAsync(daemon, call.ResponseStream.Current.Opened.Lane);
        Assert.NotNull(fastPath);
        return fastPath;
    }

    /// <summary>
    /// Acquires the lock and keeps requesting lease time, as a client must do even while it waits. Returns when the last request was sent,
    /// and how long the lease lasts from that moment.
    /// </summary>
    private static async Task<(long Asked, TimeSpan Run)> AcquireAsync(TestFastPathClient fastPath)
    {
        await fastPath.WriteAsync(
            new HoldRequest { Acquire = new LockAcquire { Request = 1, Name = "orders", Mode = LockMode.Exclusive } });
        for (var isGranted = false; ; await Task.Delay(50))
        {
            var requestedAt = Stopwatch.GetTimestamp();
            await fastPath.WriteAsync(new HoldRequest { Ask = new LockAsk { Sent = 1 } });
            var response = await fastPath.NextResponseAsync(HoldResponse.Parser);
            if (response?.Granted is not null) (isGranted, response) = (true, await fastPath.NextResponseAsync(HoldResponse.Parser));
            Assert.NotNull(response?.Time);
            if (!isGranted) continue;
            Assert.True(
                response.Time.RunMs > 0,
                "a client that is granted a lock must have lease time to use it, even in a ring that has just formed");
            return (requestedAt, TimeSpan.FromMilliseconds(response.Time.RunMs));
        }
    }

    private static async Task<StatusCode> WaitForStatusAsync(AsyncDuplexStreamingCall<HoldRequest, HoldResponse> call)
    {
        while (await call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(InProcessCluster.WaitTimeout))
        {
            // Just wait for the end of the call: all responses were sent over the fast-path socket.
        }

        return call.GetStatus().StatusCode;
    }
}
