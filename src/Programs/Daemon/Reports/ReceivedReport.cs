using Google.Protobuf;
using Membership.V1;

namespace Membership.Daemon.Reports;

/// <summary>The latest report of one member. Readers must not modify it.</summary>
/// <param name="Content">The parts of the report, or null if it cannot be parsed.</param>
/// <param name="ReceivedAt">The local monotonic timestamp at which the report arrived.</param>
/// <param name="LocalClock">The local wall-clock time at which the report arrived.</param>
internal sealed record ReceivedReport(ProblemReport? Content, long ReceivedAt, DateTimeOffset LocalClock)
{
    /// <summary>How far the member's clock was ahead of the local clock, or null if the report has no time.</summary>
    public TimeSpan? ClockOffset =>
        Content is { UnixMs: not 0 } ? TimeSpan.FromMilliseconds(Content.UnixMs - LocalClock.ToUnixTimeMilliseconds()) : null;

    public static ReceivedReport Parse(byte[] report, long receivedAt, DateTimeOffset localClock)
    {
        try
        {
            return new ReceivedReport(ProblemReport.Parser.ParseFrom(report), receivedAt, localClock);
        }
        catch (InvalidProtocolBufferException)
        {
            return new ReceivedReport(null, receivedAt, localClock);
        }
    }
}
