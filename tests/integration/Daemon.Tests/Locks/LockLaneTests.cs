using System.Diagnostics;
using Grpc.Core;
using Membership.Daemon.Tests.Groups;
using Membership.V1;

namespace Membership.Daemon.Tests.Locks;

/// <summary>Programs with locks that go on on a lane.</summary>
public sealed class LockLaneTests
{
    /// <summary>Nobody knows whether such a program still acts on its locks, and it has time for it.</summary>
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
        else Assert.True(Stopwatch.GetElapsedTime(asked) > run, $"another program has the lock after {Stopwatch.GetElapsedTime(asked)}; its holder had {run}");
    }

    /// <summary>The daemon's clock for pauses stands still here: the call would never end if it looked for the end of a process first. What a program asks meanwhile nobody hears.</summary>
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

    /// <summary>Asks for time again and again, as a program has to also while it waits. Returns for how long it may act on the lock, from when it asked.</summary>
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
            Assert.True(answer.Time.RunMs > 0, "who hears that he has a lock may act on it, also in a ring that has just formed");
            return (asked, TimeSpan.FromMilliseconds(answer.Time.RunMs));
        }
    }

    private static async Task<StatusCode> EndOfAsync(AsyncDuplexStreamingCall<HoldRequest, HoldResponse> call)
    {
        while (await call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(TestDaemons.Limit))
        {
            // All that was said went by the lane.
        }

        return call.GetStatus().StatusCode;
    }
}
