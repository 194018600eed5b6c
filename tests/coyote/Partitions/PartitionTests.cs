using Membership.Partitions.Engine;
using Membership.Quorum;
using Xunit;
using Xunit.Abstractions;

[assembly: CollectionBehavior(DisableTestParallelization = true)]   // Coyote's runtime has process-wide state

namespace Membership.Partitions;

/// <summary>
/// In each iteration, real nodes form a cluster and suffer the faults that Coyote chooses. No safety monitor may fail at any time, and
/// every liveness monitor must be cold once the faults have healed.
/// </summary>
public sealed class PartitionTests(ITestOutputHelper output)
{
    private readonly CoyoteTest _coyote = new(output);

    [Fact]
    public void Three_nodes() => _coyote.Verify(new Topology(NodeCount: 3), iterations: 44);

    [Fact]
    public void Five_nodes() => _coyote.Verify(new Topology(NodeCount: 5), iterations: 14);

    [Fact]
    public void Even_split_of_four() => _coyote.Verify(new Topology(NodeCount: 4) { SplitsEvenly = true }, iterations: 10);

    [Fact]
    public void Tie_breaker_among_four() =>
        _coyote.Verify(new Topology(NodeCount: 4) { SplitsEvenly = true, TieBreaker = TieBreakerKind.Lowest }, iterations: 10);

    [Fact]
    public void Pair_with_a_witness() => _coyote.Verify(new Topology(NodeCount: 2) { HasWitness = true }, iterations: 30);

    [Fact]
    public void Pair_with_fencing() => _coyote.Verify(new Topology(NodeCount: 2) { IsFencedPair = true }, iterations: 30);

    [Fact]
    public void Replicas_on_three_nodes() => _coyote.Verify(new Topology(NodeCount: 3) { HasReplicas = true }, iterations: 10);

    [Fact]
    public void Replicas_that_stop_cleanly() =>
        _coyote.Verify(new Topology(NodeCount: 3) { HasReplicas = true, HasCleanStops = true }, iterations: 10);

    [Fact]
    public void Caches_on_three_nodes() =>
        _coyote.Verify(new Topology(NodeCount: 3) { HasReplicas = true, HasCaches = true }, iterations: 6);

    [Fact]
    public void Replicas_with_a_witness() =>
        _coyote.Verify(new Topology(NodeCount: 2) { HasWitness = true, HasReplicas = true }, iterations: 4);

    [Fact]
    public void Replicas_with_fencing() =>
        _coyote.Verify(new Topology(NodeCount: 2) { IsFencedPair = true, HasReplicas = true }, iterations: 4);

    [Fact]
    public void One_failure_among_three() => _coyote.Verify(new Topology(NodeCount: 3) { HasSingleFailure = true }, iterations: 10);

    [Fact]
    public void One_failure_with_a_witness() =>
        _coyote.Verify(new Topology(NodeCount: 2) { HasWitness = true, HasSingleFailure = true }, iterations: 12);

    [Fact]
    public void One_failure_with_fencing_turns() =>
        _coyote.Verify(new Topology(NodeCount: 2) { IsFencedPair = true, HasSingleFailure = true }, iterations: 10);
}
