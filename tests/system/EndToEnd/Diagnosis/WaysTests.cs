using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Tests that <c>mbr status</c> diagnoses each injected fault, and that its advice repairs the fault.</summary>
public sealed class WaysTests(ITestOutputHelper output)
{
    private const string Tools = "perl nsenter unshare systemctl";
    private const int Minute = 60_000;

    [RootFact(Tools, Timeout = 4 * Minute)]
    public Task What_is_broken_is_named_on_the_first_screen_and_mended_by_its_command() => BrokenCluster.TryAsync(ClusterKind.Three, WaysOfThree.All, output.WriteLine);

    [Trait("Depth", "system")]
    [RootFact($"{Tools} gcc", Timeout = 30 * Minute)]
    public Task Faults_of_machines_are_too() => BrokenCluster.TryAsync(ClusterKind.Three, MoreWaysOfThree.Machines, output.WriteLine);

    [Trait("Depth", "system")]
    [RootFact(Tools, Timeout = 30 * Minute)]
    public Task Faults_of_services_are_too() => BrokenCluster.TryAsync(ClusterKind.Three, MoreWaysOfThree.Services, output.WriteLine);

    [Trait("Depth", "system")]
    [RootFact(Tools, Timeout = 30 * Minute)]
    public Task Faults_of_files_are_too() => BrokenCluster.TryAsync(ClusterKind.Three, MoreWaysOfThree.Files, output.WriteLine);

    [Trait("Depth", "system")]
    [RootFact(Tools, Timeout = 30 * Minute)]
    public Task Faults_of_pairs_are_too() => Task.WhenAll(
        BrokenCluster.TryAsync(ClusterKind.Pair, [.. WaysOfPair.All, .. MoreWaysOfPairs.WithWitness], output.WriteLine),
        BrokenCluster.TryAsync(ClusterKind.PairAlone, MoreWaysOfPairs.Alone, output.WriteLine));
}
