using Membership.Fuzz.Engine;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Membership.Fuzz;

/// <summary>
/// Tests the fuzzing engine itself. It must detect a faulty parser and report the failing input, and it must mark a campaign with too
/// little coverage as void (inconclusive).
/// </summary>
public sealed class EngineTests
{
    [Fact]
    public void Crash_is_detected_and_its_input_is_minimized()
    {
        var failure = Assert.Single(
            Run(new FaultyTarget(input => input.IndexOf((byte)0x7f) >= 0 ? throw new InvalidOperationException("0x7f") : 0)).Failures);

        Assert.Equal("crash", failure.Kind);
        Assert.Equal([0x7f], failure.Input);
    }

    [Fact]
    public void Allocation_proportional_to_a_declared_length_is_detected()
    {
        var failure = Assert.Single(
            Run(new FaultyTarget(input => input.Length > 1 && input[0] > 200 ? new byte[input[0] * 100].Length * 0 : 0)).Failures);

        Assert.Equal("allocation", failure.Kind);
        Assert.True(failure.Input.Length <= 2);
    }

    [Fact]
    public void Campaign_is_void_if_an_expected_outcome_is_rarely_reached()
    {
        var result = Run(new FaultyTarget(_ => 0, "always", "never"));

        Assert.Empty(result.Failures);
        Assert.True(result.IsInconclusive);
        Assert.Equal(["never"], result.RareOutcomes);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Hang_is_reported_with_the_exact_input_that_caused_it(bool isStateful)
    {
        // The hanging execution is neither the first of a block nor one at which the deadline is checked, because those could be reported
        // correctly by accident.
        const int ExecutionsBeforeHang = (2 * FuzzCampaign.ExecutionsPerBlock) + 101;
        var (clock, calls, hangingInput) = (new FakeTimeProvider(), 0, Array.Empty<byte>());
        var release = new ManualResetEventSlim();
        var target = new FaultyTarget(input =>
        {
            if (calls++ != FaultyTarget.WarmUpRuns + ExecutionsBeforeHang) return 0;
            hangingInput = input.ToArray();
            clock.Advance(TimeSpan.FromSeconds(3));
            release.Wait();
            return 0;
        })
        { HasState = isStateful };

        var failure = Assert.Single(
            new FuzzCampaign(() => target, 5, 1, [], hangLimit: TimeSpan.FromSeconds(2), clock).Run(100_000, null).Failures);
        release.Set();   // lets the blocked worker thread finish

        Assert.Equal(("hang", "did not finish within 2 s", 2L), (failure.Kind, failure.Text, failure.Block));
        Assert.Equal(hangingInput, failure.Input);
    }

    [Fact]
    public void Same_seed_generates_the_same_inputs_with_any_number_of_threads()
    {
        ulong SumInputHashes(int jobs)
        {
            var sum = 0UL;
            var result = new FuzzCampaign(() => new FaultyTarget(input =>
            {
                var hash = 14695981039346656037UL;
                foreach (var one in input) hash = (hash ^ one) * 1099511628211;
                Interlocked.Add(ref sum, hash);
                return 0;
            }), 7, jobs, []).Run(20_000, null);
            Assert.Equal(20_000, result.ExecutionCount);
            return sum;
        }

        // Each thread runs the seed input twice to warm up, so the second thread adds two more seed hashes to the sum.
        var (one, again, two) = (SumInputHashes(1), SumInputHashes(1), SumInputHashes(2));

        Assert.Equal(one, again);
        Assert.Equal(unchecked(two - one), unchecked(HashSeedInput() * 2));

        ulong HashSeedInput()
        {
            var hash = 14695981039346656037UL;
            foreach (var one in FaultyTarget.Seed) hash = (hash ^ one) * 1099511628211;
            return hash;
        }
    }

    [Fact]
    public void Hex_corpus_files_round_trip_every_byte_and_allow_comments()
    {
        byte[] bytes = [.. Enumerable.Range(0, 300).Select(i => (byte)i)];
        var file = Path.GetTempFileName();
        try
        {
            File.WriteAllText(file + ".hex", FuzzCorpus.ToHex(bytes, "all bytes") + "00 # one more\n");

            Assert.Equal([.. bytes, 0], FuzzCorpus.ReadFile(file + ".hex"));
        }
        finally
        {
            File.Delete(file);
            File.Delete(file + ".hex");
        }
    }

    private static FuzzTargetResult Run(FuzzTarget target) => new FuzzCampaign(() => target, 1, 1, []).Run(100_000, null);

    private delegate int Parse(ReadOnlySpan<byte> input);

    private sealed class FaultyTarget(Parse parse, params string[] reasons) : FuzzTarget
    {
        /// <summary>The number of warm-up runs of the single seed input before a campaign starts.</summary>
        public const int WarmUpRuns = 2;

        public static byte[] Seed { get; } = [1, 2, 3, 4, 5, 6, 7, 8];

        public override string Name => "test/broken";

        public override IReadOnlyList<string> ExpectedOutcomes { get; } = reasons.Length == 0 ? ["read"] : reasons;

        public bool HasState { get; init; }

        public override bool IsStateful => HasState;

        public override IEnumerable<Engine.SeedInput> CreateSeedInputs() => [new Engine.SeedInput("eight", Seed)];

        public override int Run(ReadOnlySpan<byte> input) => parse(input);
    }
}
