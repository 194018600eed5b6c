using Grpc.Core;
using Membership.Daemon.Streams;
using Membership.Grpc.Errors;

namespace Membership.Daemon.Tests.Streams;

/// <summary>
/// Tests the limit on open streams of one kind, and the counters of closed streams. The suite wakeups-gate in tests/coyote covers
/// concurrent use.
/// </summary>
public sealed class StreamLimiterTests
{
    [Fact]
    public void Ended_stream_is_counted_once_either_as_closed_or_as_disconnected_for_slowness()
    {
        var limiter = new StreamLimiter(2, "tests are run by");
        var (ordinary, slow) = (limiter.AdmitStream(), limiter.AdmitStream());

        slow.MarkDisconnectedAsSlow();
        Assert.Equal((2, 0L, 0L), (limiter.OpenCount, limiter.ClosedCount, limiter.DisconnectedAsSlowCount));
        ordinary.Dispose();
        Assert.Equal((1, 1L, 0L), (limiter.OpenCount, limiter.ClosedCount, limiter.DisconnectedAsSlowCount));
        slow.Dispose();
        slow.Dispose();

        Assert.Equal((0, 1L, 1L), (limiter.OpenCount, limiter.ClosedCount, limiter.DisconnectedAsSlowCount));
    }

    [Fact]
    public void Rejected_stream_changes_no_counter()
    {
        var limiter = new StreamLimiter(1, "tests are run by");
        using var open = limiter.AdmitStream();

        var refused = Assert.Throws<RpcException>(limiter.AdmitStream);

        Assert.Equal((StatusCode.ResourceExhausted, "STREAMS_LIMIT"), (refused.StatusCode, RichError.From(refused)?.Reason));
        Assert.Equal((1, 0L, 0L), (limiter.OpenCount, limiter.ClosedCount, limiter.DisconnectedAsSlowCount));
    }
}
