using Membership.Failover.Local;
using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>
/// The nodes of a two-node cluster fence in alternating time slots (turns). A fence device executes any command that it has accepted, so a
/// node must not send one near the end of its turn.
/// </summary>
public sealed class FencingTurnTests
{
    [Theory]
    [InlineData(40, 0, 40)]
    [InlineData(40, 20, 20)]
    [InlineData(40, 21, 0)]
    [InlineData(15, 10, 5)]   // a short turn still leaves ten seconds for the new view and the status query
    [InlineData(15, 11, 0)]
    [InlineData(10, 9, 1)]
    [InlineData(10, 9.5, 0)]
    public void Fencing_attempt_starts_only_while_enough_of_the_turn_is_left(int length, double elapsed, int remaining)
    {
        var turn = FencingTurn.OfPair(default, 0, TimeSpan.FromSeconds(length + 2), TimeSpan.FromSeconds(length));

        Assert.Equal(TimeSpan.FromSeconds(remaining), turn.LeftAt(default(Instant) + TimeSpan.FromSeconds(elapsed)));
    }
}
