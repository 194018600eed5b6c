using Membership.Exploration.Cluster.Copying;
using Membership.Links;
using Xunit;

namespace Membership.Exploration.Cluster.Ideal;

/// <summary>Tests the exhaustive search of the small models, and the state hashing and copying that it relies on.</summary>
public class IdealTests
{
    /// <summary>
    /// Pins the number of schedules, because a drop can mean that the search has lost coverage. Update the numbers after a protocol change.
    /// </summary>
    [Theory]
    [InlineData("ideal-formation-2", 2433)]
    [InlineData("ideal-crash-2", 487)]
    [InlineData("ideal-cut-2", 538)]
    [InlineData("ideal-loss-join-2", 26)]
    [InlineData("ideal-loss-commit-token-2", 53)]
    [InlineData("ideal-loss-token-2", 50)]
    [InlineData("ideal-loss-data-2", 18)]
    public void Exhaustive_search_of_a_two_node_model_completes_without_violations(string name, long iterations)
    {
        var suite = new IdealLinkSuites().All.Single(suite => suite.Name == name);

        var result = suite.ExploreAndThrowOnFailure(suite.IterationsToExhaustMax);

        Assert.True(result.Search?.IsComplete);
        Assert.Equal(iterations, result.Iterations);
    }

    [Fact]
    public void State_hash_covers_every_field_not_ignored_and_uses_relative_times()
    {
        var hasher =
            new StateHasher(new HashingRules { IgnoredTypes = [typeof(Version)], IgnoredFields = ["Sample._scratch"], CustomHashers = [] });
        var plain = new Sample();

        Assert.Equal(HashOf(plain, 0), HashOf(new Sample(), 0));
        Assert.NotEqual(HashOf(plain, 0), HashOf(new Sample { Number = 2 }, 0));
        Assert.NotEqual(HashOf(plain, 0), HashOf(new Sample { Numbers = [1, 3] }, 0));
        Assert.NotEqual(HashOf(plain, 0), HashOf(new Sample { Inner = new Sample() }, 0));
        Assert.NotEqual(HashOf(plain, 0), HashOf(plain, 1));
        Assert.Equal(HashOf(new Sample { Due = new Instant(105) }, 5), HashOf(plain, 0));
        Assert.Equal(HashOf(plain, 0), HashOf(new Sample { Ignored = new Version(9, 9) }.ModifyScratchField(), 0));
        Assert.Equal(1, plain.ModifyScratchField().Scratch);

        ulong HashOf(Sample sample, long now)
        {
            hasher.Begin(new Instant(now));
            hasher.AddObject(sample);
            return hasher.End();
        }
    }

    [Fact]
    public void Snapshot_copy_shares_no_mutable_state_and_preserves_aliasing()
    {
        var inner = new Sample { Number = 5 };
        var original =
            new Sample { Inner = inner, Others = { ["a"] = inner, ["b"] = new Sample() }, Pairs = [(inner, 1), (new Sample(), 2)] };
        var snapshot = new ObjectGraphSnapshot<Sample>(original, new ObjectSharingRules { IsShared = type => type == typeof(Version) });

        var copy = snapshot.Copy();
        copy.Inner!.Number = 6;
        copy.Numbers[0] = 99;
        copy.Others.Remove("b");

        Assert.Same(copy.Inner, copy.Others["a"]);
        Assert.Same(copy.Inner, copy.Pairs[0].Item1);
        Assert.NotSame(inner, copy.Inner);
        Assert.Equal(5, inner.Number);
        Assert.Equal(1, original.Numbers[0]);
        Assert.Equal(2, original.Others.Count);
        Assert.Same(original.Ignored, copy.Ignored);
    }

    [Fact]
    public void Snapshot_rejects_a_capturing_delegate_and_names_the_type_that_holds_it()
    {
        var sample = new Sample { Number = 3 };
        var holder = new Holder { Call = () => sample.Number };

        var exception = Assert.Throws<NotSupportedException>(
            () => new ObjectGraphSnapshot<Holder>(holder, new ObjectSharingRules { IsShared = _ => false }));

        Assert.Contains("Holder", exception.Message, StringComparison.Ordinal);
    }

    private sealed class Holder
    {
        public Func<int>? Call { get; set; }
    }

    private sealed class Sample
    {
        private int _scratch;

        public int Scratch => _scratch;

        public int Number { get; set; } = 1;

        public int[] Numbers { get; init; } = [1, 2];

        public Instant Due { get; init; } = new(100);

        public Sample? Inner { get; init; }

        public Version Ignored { get; init; } = new(1, 1);

        public Dictionary<string, Sample> Others { get; } = [];

        public (Sample, int)[] Pairs { get; init; } = [];

        public Sample ModifyScratchField()
        {
            _scratch++;
            return this;
        }
    }
}
