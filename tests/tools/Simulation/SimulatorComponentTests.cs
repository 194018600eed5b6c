using Membership.Totem;
using Membership.Virtual;
using Xunit;

namespace Membership.Simulation;

/// <summary>Tests the simulator's building blocks, which determine how a run behaves.</summary>
public class SimulatorComponentTests
{
    [Fact]
    public void Event_queue_orders_by_time_and_then_by_tie_breaker()
    {
        var queue = new EventQueue();
        var random = new SeededRandom(5);
        for (var i = 0; i < 2000; i++)
            queue.Push(new ScheduledEvent(random.Next(50), (ulong)random.Next(1000), ScheduledEventKind.Call, i, 0, 0, null));

        var last = (At: -1L, Tie: 0UL);
        while (queue.Count > 0)
        {
            var due = queue.Pop();

            Assert.True(due.At > last.At || (due.At == last.At && due.TieBreaker >= last.Tie));
            last = (due.At, due.TieBreaker);
        }
    }

    /// <summary>Simulates moving a cable to a switch with a smaller MTU, after which a node sends a large message.</summary>
    [Theory]
    [InlineData(250, 300, 150)]
    [InlineData(1000, 1200, 600)]
    public void Reduced_path_MTU_causes_no_view_change(int token, int consensus, int linkDown)
    {
        var world = new SimulatedCluster(
            new SimulatedClusterOptions
            {
                NodeCount = 3,
                TokenTimeout = TimeSpan.FromMilliseconds(token),
                ConsensusTimeout = TimeSpan.FromMilliseconds(consensus),
                LinkDownTimeout = TimeSpan.FromMilliseconds(linkDown),
            },
            1, new KeyedHashCipherSuite());
        var views = 0;
        world.ViewInstalled = (_, _) => views++;
        foreach (var host in world.Hosts) host.Start(hasDisk: true);
        world.RunTo(10_000_000_000);
        views = 0;

        world.Network.ReducedPathMtuBytes = 1472;
        world.Hosts[0].Submit(new byte[8000], DeliveryLevel.Agreed);
        world.RunTo(20_000_000_000);

        Assert.Equal(0, views);
    }

    [Fact]
    public void Random_streams_are_equal_only_for_the_same_seed_and_fork_id()
    {
        Assert.Equal(new SeededRandom(9).Fork(3).NextUInt64(), new SeededRandom(9).Fork(3).NextUInt64());
        Assert.NotEqual(new SeededRandom(9).Fork(3).NextUInt64(), new SeededRandom(9).Fork(4).NextUInt64());
        Assert.NotEqual(new SeededRandom(9).NextUInt64(), new SeededRandom(10).NextUInt64());
    }

    [Fact]
    public void Random_sequence_matches_xoshiro256_with_SplitMix_so_regression_seeds_stay_valid()
    {
        var random = new SeededRandom(33);

        Assert.Equal(
            [0x562e55bb050d2eb0, 0xa545fa7018ca9897, 0x1e9fc95e704d8a22],
            new[] { random.NextUInt64(), random.NextUInt64(), random.NextUInt64() });
    }

    [Theory]
    [InlineData("--seed", "x")]
    [InlineData("--workloads", "owners")]
    [InlineData("--cpu", "soon")]
    [InlineData("--skip", "1,two")]
    [InlineData("--cpu", "1", "--seed", "1")]
    [InlineData("--seeds")]
    [InlineData("--no-such-option")]
    public void Invalid_argument_exits_with_the_usage_error_code(params string[] arguments) =>
        Assert.Equal(CommandOptions.UsageExitCode, CommandLine.Main(arguments));

    [Fact]
    public void Virtual_disk_loses_an_interrupted_write_and_skips_ahead_after_a_damaged_one()
    {
        var disk = new VirtualDisk();
        disk.BeginWrite(1024);
        disk.CompleteWrite();
        disk.BeginWrite(2048);

        disk.Crash(isDamaged: false);
        Assert.Equal(1024UL, disk.ReadHighestRingSequence());

        disk.BeginWrite(2048);
        disk.Crash(isDamaged: true);
        Assert.Equal(1024 + VirtualDisk.SequencesSkippedIfUnreadable, disk.ReadHighestRingSequence());
    }

    [Fact]
    public void Virtual_disk_never_overwrites_the_newest_generation()
    {
        var disk = new VirtualDisk();
        for (var value = 1UL; value < 6; value++)
        {
            disk.BeginWrite(value * 1024);
            disk.CompleteWrite();

            Assert.Equal(value * 1024, disk.ReadHighestRingSequence());
        }
    }

    [Fact]
    public void Keyed_hash_cipher_rejects_any_flipped_bit_and_a_wrong_key_nonce_or_header()
    {
        var suite = new KeyedHashCipherSuite();
        var cipher = suite.Create([1, 2, 3, 4, 5, 6, 7, 8]);
        var other = suite.Create([1, 2, 3, 4, 5, 6, 7, 9]);
        byte[] nonce = [1, 2, 3], header = [9, 9], text = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10];
        var sealedBytes = new byte[text.Length + 16];
        var opened = new byte[text.Length];
        cipher.Seal(nonce, header, text, sealedBytes);

        Assert.True(cipher.TryOpen(nonce, header, sealedBytes, opened));
        Assert.Equal(text, opened);
        Assert.False(other.TryOpen(nonce, header, sealedBytes, opened));
        Assert.False(cipher.TryOpen([1, 2, 4], header, sealedBytes, opened));
        Assert.False(cipher.TryOpen(nonce, [9, 8], sealedBytes, opened));
        for (var bit = 0; bit < sealedBytes.Length * 8; bit++)
        {
            sealedBytes[bit / 8] ^= (byte)(1 << (bit % 8));
            Assert.False(cipher.TryOpen(nonce, header, sealedBytes, opened));
            sealedBytes[bit / 8] ^= (byte)(1 << (bit % 8));
        }
    }
}
