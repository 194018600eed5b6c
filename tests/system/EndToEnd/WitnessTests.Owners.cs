using System.Text.Json;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <content>
/// Tests exclusive resources when the two nodes are never up at the same time, so that only the witness knows about both.
/// </content>
public partial class WitnessTests
{
    /// <summary>
    /// Node 1 starts the resource after node 2 has lost power, so node 2 has no record of that start. Node 1 is frozen when node 2 gets the
    /// witness's votes.
    /// </summary>
    [Trait("Depth", "system")]
    [RootFact]
    public async Task Exclusive_resource_waits_for_the_node_that_had_the_witness_votes_while_this_node_was_off()
    {
        await StartWithWitnessAsync(
            resource: "{ name: db, type: process, command: [/bin/sleep, \"1000\"], exclusive: true, prefer: [n2] }");
        await WaitForDbStateAsync(2, "running", "n2");
        Cluster.Network.PowerOff(2);
        await Eventually.HoldsAsync(
            "node 1 quorate alone", SettleTimeout, () => Recorders[0].Current is { Quorate: true, View.Members.Count: 1 });
        ExternalCommand.Run(ExecutablesUnderTest.CliPath, "node", "confirm-down", "n2", "--socket", Node(1).SocketPath);
        await WaitForDbStateAsync(1, "running", "n1");

        int[] frozen =
        [
            .. ProcessesOn(1)
                .Where(static program => program.Name is "membershipd" or "membership-keeper")
                .Select(static program => program.Id),
        ];
        foreach (var process in frozen) ExternalCommand.Run("kill", "-STOP", $"{process}");
        Cluster.Network.SetAllLinksPlugged(2, plugged: true);
        Node(2).Start();
        Output.WriteLine($"node 2: {await WaitForDbStateAsync(2, "blocked", owner: null, because: "n1")}");
        await AssertHoldsForAsync(WitnessFixture.LeaseDuration, "db runs only on node 1", () =>
            ProcessesOn(1).Any(IsDatabase) && !ProcessesOn(2).Any(IsDatabase));

        // Once node 1 responds again, the cluster recovers without an operator.
        foreach (var process in frozen) ExternalCommand.Run("kill", "-CONT", $"{process}");
        await Eventually.HoldsAsync(
            "exactly one running db", TakeoverTimeout,
            () =>
                ExplainDb(2)?.GetProperty("state").GetString() == "running" && ProcessesOn(1).Concat(ProcessesOn(2)).Count(IsDatabase) == 1,
            () => $"{ExplainDb(2)}");
    }

    private static bool IsDatabase((int Id, string Name) program) => program.Name == "sleep";

    private (int Id, string Name)[] ProcessesOn(int node) =>
    [
        .. ExternalCommand.Run("ip", "netns", "pids", Cluster.Network.GetNamespaceName(node))
            .Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(static id =>
                (int.Parse(id, System.Globalization.CultureInfo.InvariantCulture),
                    Path.GetFileName(new FileInfo($"/proc/{id}/exe").LinkTarget) ?? "")),
    ];

    /// <summary>Returns the result of <c>mbr why db</c> on a node, or null if the node does not respond yet.</summary>
    private JsonElement? ExplainDb(int node)
    {
        var result = ExternalCommand.Execute(ExecutablesUnderTest.CliPath, "why", "db", "--json", "--socket", Node(node).SocketPath);
        if (result.Code != 0) return null;
        using var response = JsonDocument.Parse(result.Output);
        return response.RootElement.Clone();
    }

    private async Task<JsonElement> WaitForDbStateAsync(int node, string state, string? owner, string because = "")
    {
        JsonElement? seen = null;
        await Eventually.HoldsAsync(
            $"db {state} as node {node} sees it", TakeoverTimeout, () => (seen = ExplainDb(node)) is { } why && Matches(why),
            () => $"{seen}; {Recorders[node - 1].Current?.Reason}");
        return seen!.Value;   // Not null, because the wait succeeded.

        bool Matches(JsonElement why) =>
            why.GetProperty("state").GetString() == state
                && (why.TryGetProperty("owner", out var ownerProperty) ? ownerProperty.GetString() : null) == owner
                && why.GetProperty("decision").GetString()!
                    .Contains(because, StringComparison.Ordinal);   // Every state has a decision text.
    }
}
