using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>Assertions on the recorded event streams of a cluster's nodes.</summary>
public static class HistoryAssert
{
    /// <summary>
    /// Asserts that the recordings are not empty and satisfy all ring invariants (docs/internals/protocol/invariants.md).
    /// </summary>
    public static void InvariantsHold(IReadOnlyList<RingRecorder> recorders)
    {
        Assert.All(recorders, recorder => Assert.NotEmpty(recorder.Views));
        Assert.Empty(RecordedHistoryChecker.Check(recorders).Select(violation => violation.ToString()));
    }

    /// <summary>Asserts that no daemon has installed a new view since its recording began.</summary>
    public static void NoViewChange(IEnumerable<RingRecorder> recorders)
    {
        foreach (var recorder in recorders)
        {
            Assert.Null(recorder.EndReason);
            Assert.True(
                recorder.Views.Count == 1,
                $"node {recorder.Node} went through {string.Join(" -> ", recorder.Views.Select(view => view.Id))}");
        }
    }
}
