using System.Diagnostics;
using Grpc.Core;
using Membership.Daemon.Tests.Groups;
using Membership.V1;

namespace Membership.Daemon.Tests.Locks;

/// <summary>Tests lock clients that use the local fast-path socket.</summary>
public sealed class LockLaneTests
{
    /// <summary>A client that disconnects without closing its session may still be using its locks, and is entitled to until its lease expires.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_program_that_is_gone_without_a_word_keeps_its_locks_for_the_rest_of_its_time(bool saysSo)
    {
        await using var daemons = await TestDaemons.StartAsync(1);
        using var channel = daemons[0].Connect();
        var service = new LockService.LockServiceClient(channel);
        using var call = service.Hold();
        await using var lane = await TakeAsync(daemons[0], call);
        var (asked, run) = await AcquireAsync(lane);

        if (saysSo) await lane.WriteAsync(new HoldRequest());
        else await lane.DisposeAsync();
        using var next = service.Hold();
        await using var other = await TakeAsync(daemons[0], next);
        await AcquireAsync(other);

        if (saysSo) Assert.Equal(StatusCode.OK, await EndOfAsync(call));
        else Assert.True(Stopwatch.GetElapsedTime(asked) > run, $"another client got the lock after {Stopwatch.GetElapsedTime(asked)}, but the previous holder's lease was {run}");
    }

    /// <summary>The daemon's clock for delays is frozen in this test, so the call would never end if the daemon first waited for the client process to exit. During such a wait, the client's requests would go unanswered.</summary>
    [Theory]
    [InlineData(false, StatusCode.Aborted)]
    [InlineData(true, StatusCode.InvalidArgument)]
    public async Task A_program_hears_at_once_that_the_daemon_has_ended_its_session(bool resumesNone, StatusCode code)
    {
        await using var daemons = await TestDaemons.StartAsync(1, time: new HandTime());
        using var channel = daemons[0].Connect();
        using var call = new LockService.LockServiceClient(channel).Hold();
        await using var lane = await TakeAsync(daemons[0], call);

        if (resumesNone) await lane.WriteAsync(new HoldRequest { Resume = new LockResume { Session = "none" } });

        Assert.Equal(code, (await Assert.ThrowsAsync<RpcException>(() => EndOfAsync(call))).StatusCode);
    }

    private static async Task<TestLane> TakeAsync(TestDaemon daemon, AsyncDuplexStreamingCall<HoldRequest, HoldResponse> call)
    {
        Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(TestDaemons.Limit));
        var lane = await TestLane.TakeAsync(daemon, call.ResponseStream.Current.Opened.Lane);
        Assert.NotNull(lane);
        return lane;
    }

    /// <summary>Acquires the lock and keeps requesting lease time, as a client must do even while it waits. Returns when the last request was sent, and how long the lease lasts from that moment.</summary>
    private static async Task<(long Asked, TimeSpan Run)> AcquireAsync(TestLane lane)
    {
        await lane.WriteAsync(new HoldRequest { Acquire = new LockAcquire { Request = 1, Name = "orders", Mode = LockMode.Exclusive } });
        for (var isGranted = false; ; await Task.Delay(50))
        {
            var asked = Stopwatch.GetTimestamp();
            await lane.WriteAsync(new HoldRequest { Ask = new LockAsk { Sent = 1 } });
            var answer = await lane.NextAsync(HoldResponse.Parser);
            if (answer?.Granted is not null) (isGranted, answer) = (true, await lane.NextAsync(HoldResponse.Parser));
            Assert.NotNull(answer?.Time);
            if (!isGranted) continue;
            Assert.True(answer.Time.RunMs > 0, "a client that is granted a lock must have lease time to use it, even in a ring that has just formed");
            return (asked, TimeSpan.FromMilliseconds(answer.Time.RunMs));
        }
    }

    private static async Task<StatusCode> EndOfAsync(AsyncDuplexStreamingCall<HoldRequest, HoldResponse> call)
    {
        while (await call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(TestDaemons.Limit))
        {
            // Just wait for the end of the call: all responses were sent over the fast-path socket.
        }

        return call.GetStatus().StatusCode;
    }
}
