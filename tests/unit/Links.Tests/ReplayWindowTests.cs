namespace Membership.Links.Tests;

/// <summary>Compares the replay window with a plain set, for counter jumps, reordering and both ends of the counter range.</summary>
public sealed class ReplayWindowTests
{
    [Theory]
    [InlineData(0UL)]
    [InlineData(4094UL)]
    [InlineData((1UL << 32) - 2)]
    [InlineData(ulong.MaxValue - 20_000)]
    public void Replay_window_matches_a_reference_set_of_seen_counters(ulong start)
    {
        var window = new ReplayWindow();
        var seen = new HashSet<ulong>();
        ulong highest = 0;
        var random = new Random(5);
        for (var i = 0; i < 20_000; i++)
        {
            var counter = random.Next(4) == 0 && highest > 5000 ? highest - (ulong)random.Next(4200) : start + (ulong)random.Next(i + 2);
            var stale = seen.Contains(counter) || (seen.Count > 0 && highest >= counter && highest - counter >= ReplayWindow.Size);

            Assert.Equal(stale, window.IsDuplicateOrTooOld(counter));

            if (stale) continue;
            window.MarkSeen(counter);
            seen.Add(counter);
            highest = Math.Max(highest, counter);
        }
    }

    [Fact]
    public void Counter_4096_below_the_highest_is_stale()
    {
        var window = new ReplayWindow();
        window.MarkSeen(10_000);

        Assert.False(window.IsDuplicateOrTooOld(10_000 - 4095));
        Assert.True(window.IsDuplicateOrTooOld(10_000 - 4096));
    }
}
