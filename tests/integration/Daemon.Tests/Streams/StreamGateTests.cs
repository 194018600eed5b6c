using Grpc.Core;
using Membership.Daemon.Streams;
using Membership.Grpc.Errors;

namespace Membership.Daemon.Tests.Streams;

/// <summary>Tests the limit on open streams of one kind, and the counters of closed streams. The suite wakeups-gate in tests/coyote covers concurrent use.</summary>
public sealed class StreamGateTests
{
    [Fact]
    public void A_stream_counts_once_it_has_ended_as_gone_or_as_cut_off_and_never_as_both()
    {
        var gate = new StreamLimiter(2, "tests are run by");
        var (ordinary, slow) = (gate.Enter(), gate.Enter());

        slow.MarkDisconnectedAsSlow();
        Assert.Equal((2, 0L, 0L), (gate.Count, gate.ClosedCount, gate.DisconnectedAsSlowCount));
        ordinary.Dispose();
        Assert.Equal((1, 1L, 0L), (gate.Count, gate.ClosedCount, gate.DisconnectedAsSlowCount));
        slow.Dispose();
        slow.Dispose();

        Assert.Equal((0, 1L, 1L), (gate.Count, gate.ClosedCount, gate.DisconnectedAsSlowCount));
    }

    [Fact]
    public void A_stream_that_is_refused_counts_nowhere()
    {
        var gate = new StreamLimiter(1, "tests are run by");
        using var open = gate.Enter();

        var refused = Assert.Throws<RpcException>(gate.Enter);

        Assert.Equal((StatusCode.ResourceExhausted, "STREAMS_LIMIT"), (refused.StatusCode, RichError.From(refused)?.Reason));
        Assert.Equal((1, 0L, 0L), (gate.Count, gate.ClosedCount, gate.DisconnectedAsSlowCount));
    }
}
