using Membership.Daemon.Fencing;
using Membership.Daemon.Ring;
using Membership.Links;

namespace Membership.Daemon.Tests.Fencing;

/// <summary>In each case, the operator confirms at second 100.</summary>
public sealed class LostDaemonEvidenceTests
{
    [Theory]
    [InlineData(50, 10, 101, true)]    // frozen: its kernel answers
    [InlineData(99, 10, 99, false)]    // powered off: the connection only looks open
    [InlineData(50, 60, 101, false)]   // the connection is younger than the last datagram, so it may end in a new daemon
    [InlineData(101, 0, 0, true)]      // still sends datagrams
    [InlineData(50, 0, 0, false)]
    public void Only_a_fresh_answer_of_the_same_daemon_shows_that_it_exists(int heard, int connected, int answered, bool exists)
    {
        var evidence = new LostDaemonEvidence(At(heard), connected == 0 ? null : new TripwireState(At(connected), At(answered)));

        Assert.Equal(exists, evidence.ShowsLifeSince(At(100)));
    }

    private static Instant At(int second) => default(Instant) + TimeSpan.FromSeconds(second);
}
