using System.Text.Json;
using Membership.Namespaces;
using Membership.V1;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>
/// The base class for quorum tests. It records the quorum states of all nodes and queries <c>mbr</c> as an operator would.
/// </summary>
public abstract class QuorumTest(ITestOutputHelper output) : ClusterTest(output)
{
    /// <summary>Exit codes of <c>mbr quorum status</c>.</summary>
    protected const int QuorateExitCode = 0;

    /// <inheritdoc cref="QuorateExitCode"/>
    protected const int NotQuorateExitCode = 2;

    /// <summary>The time within which views and quorum states stabilize, even on a busy host.</summary>
    protected static readonly TimeSpan SettleTimeout = TimeSpan.FromSeconds(12);

    private protected List<QuorumRecorder> Recorders { get; } = [];

    /// <summary>Starts recording the quorum states of all nodes.</summary>
    protected void StartRecording() => Recorders.AddRange(Cluster.Nodes.Select(node => new QuorumRecorder(node)));

    /// <summary>Stops recording and asserts that two disjoint partitions never had quorum at the same time.</summary>
    protected async Task AssertNoSplitBrainAsync()
    {
        foreach (var recorder in Recorders) await recorder.DisposeAsync();
        Output.WriteLine(
            $"longest time for which a partition that had not yet detected the split reported quorum alongside another: "
            + $"{QuorumAssert.LongestOverlapMs(Recorders):0.0} ms");
        QuorumAssert.NoSplitBrain(Recorders);
    }

    /// <summary>
    /// Waits until the nodes in <paramref name="quorate"/> share a quorate view and the nodes in <paramref name="inquorate"/> have no
    /// quorum.
    /// </summary>
    protected Task WaitForQuorumAsync(int[] quorate, int[] inquorate) => WaitForQuorumAsync(quorate, inquorate, SettleTimeout);

    /// <inheritdoc cref="WaitForQuorumAsync(int[], int[])"/>
    protected Task WaitForQuorumAsync(int[] quorate, int[] inquorate, TimeSpan limit) => Eventually.HoldsAsync(
        $"nodes {string.Join(',', quorate)} quorate and {string.Join(',', inquorate)} not", limit,
        () => Recorders.All(recorder => recorder.Current is { Synchronizing: false } state
            && (quorate.Contains(recorder.Node.Id)
                ? state.Quorate && state.View.Members.Select(member => (int)member.Node).SequenceEqual(quorate)
                : !state.Quorate && inquorate.Contains(recorder.Node.Id)
                    && !state.View.Members.Any(member => quorate.Contains((int)member.Node)))),
        () => string.Join(
            "; ",
            Recorders.Select(
                recorder => $"{recorder.Node.Name}: {recorder.Current?.Quorate.ToString() ?? "unreachable"} {recorder.Current?.Reason}")));

    /// <summary>Waits until all nodes have quorum. Queries the daemons directly, so it can be used before recording starts.</summary>
    protected Task WaitUntilAllQuorateAsync(int nodes) => Eventually.HoldsAsync($"{nodes} quorate nodes", SettleTimeout, async () =>
        (await Task.WhenAll(Cluster.Nodes.Select(async node => (await node.Api.Quorum.GetQuorumAsync(new GetQuorumRequest())).Quorum)))
            .All(state => state.Quorate));

    /// <summary>Runs <c>mbr quorum status</c> on a node, and asserts its exit code and the nodes that it reports as missing.</summary>
    protected void AssertQuorumStatus(int node, int code, string[] missing)
    {
        var result = ExternalCommand.Execute(ExecutablesUnderTest.CliPath, "quorum", "status", "--json", "--socket", Node(node).SocketPath);
        Output.WriteLine($"n{node}: exit {result.Code}: {result.Output.Trim()} {result.Error.Trim()}");

        Assert.Equal(code, result.Code);
        var reason = JsonDocument.Parse(result.Output).RootElement.GetProperty("reason").GetString();
        Assert.NotNull(reason);
        // A later clause may report the tie-breaker node as missing too.
        var missingClause = reason.Split(';').First(clause => clause.EndsWith("missing", StringComparison.Ordinal));
        Assert.All(missing, name => Assert.Contains(name, missingClause, StringComparison.Ordinal));
        Assert.All(Cluster.Nodes.Where(other => !missing.Contains(other.Name)), other =>
            Assert.DoesNotContain(other.Name, missingClause, StringComparison.Ordinal));
    }
}
