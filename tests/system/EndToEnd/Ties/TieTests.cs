using System.Diagnostics;
using System.Text.Json;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Ties;

/// <summary>
/// Pulls each cable and breaks each path, with the owner on the lowest and on the highest id. The service must then run on the node that
/// <c>mbr whatif</c> has named (invariant I94). Each test writes its table to .build/ties.
/// </summary>
[Trait("Depth", "system")]
public sealed class TieTests(ITestOutputHelper output)
{
    private const string Resources = """
        resources:
          - { name: web-ip, type: ip, address: 10.0.0.100/24, exclusive: true }
          - { name: web, type: systemd, unit: nginx, with: web-ip, exclusive: true }
        """;

    private const string ShowRun = "systemctl show --property=InvocationID nginx";

    /// <summary>Exceeds the grace and the witness's lease, so an owner that had lost the tie would have stopped by then.</summary>
    private static readonly TimeSpan ObservationTime = TimeSpan.FromSeconds(12);
    private static readonly TimeSpan FencingTimeout = TimeSpan.FromMinutes(1);

    private sealed record Failure(string Title, string WhatIf, string? Unplugged, Action Inject, Action Repair);

    [LabFact]
    public Task Pair_with_fencing() => RunAsync("pair-with-fencing", hosts: 2, witness: null);

    [LabFact]
    public Task Pair_with_a_witness() => RunAsync("pair-with-a-witness", hosts: 3, witness: "n3");

    [LabFact]
    public Task Three_nodes() => RunAsync("three-nodes", hosts: 3, witness: null);

    private async Task RunAsync(string topology, int hosts, string? witness)
    {
        var table = Path.Join(Directory.CreateDirectory($"{ExecutablesUnderTest.RepositoryRoot}/.build/ties").FullName, $"{topology}.md");
        await File.WriteAllTextAsync(table, "| cluster | owner | failure | whatif | runs on | service | fenced |\n|-|-|-|-|-|-|-|\n");
        using var lab = new DebianLab(output.WriteLine, hosts);
        lab.StartCluster(Resources, hasWitness: witness is not null);
        var nodes = lab.Names.Where(host => host != witness).ToList();
        foreach (var owner in new[] { nodes[^1], nodes[0] })
        {
            foreach (var failure in ListFailures(lab, witness))
            {
                await PrepareAsync(lab, nodes, owner);
                var row = $"| {topology} | {owner} | {failure.Title} | {await ObserveAsync(lab, owner, failure)} |";
                output.WriteLine(row);
                await File.AppendAllLinesAsync(table, [row]);
                failure.Repair();
            }
        }
    }

    private static IEnumerable<Failure> ListFailures(DebianLab lab, string? witness)
    {
        foreach (var (index, host) in lab.Names.Index())
        {
            var name = host == witness ? "the witness" : host;
            foreach (var other in lab.Names.Take(index))
            {
                var path = host == witness ? "witness" : $"path {other} {host}";
                yield return new($"path from {other} to {name}", path, null, () => lab.SilencePath(other, host), lab.Heal);
            }

            var cable = host == witness ? "witness" : $"cable {host}/A";
            yield return new($"cable of {name}", cable, host, () => lab.PullCable(host, "eth0"), () => lab.PlugCable(host, "eth0"));
        }
    }

    private static async Task PrepareAsync(DebianLab lab, List<string> nodes, string owner)
    {
        var votes = lab.Names.Count;
        foreach (var node in nodes) await lab.WaitUntilAsync(node, $"mbr quorum status | grep '{votes} of {votes} votes'");
        lab.Run(owner, "mbr resource clear web-ip");

        // The third fencing of a node within an hour leaves a warning.
        var warnings = lab.ReadFencings().CountBy(static fencing => fencing.Host).Count(static host => host.Value >= 3);
        await lab.WaitUntilAsync(owner, $"mbr check problems --warn {warnings + 1}");
        lab.Run(owner, $"mbr resource move web-ip {owner}");
        await lab.WaitUntilRunningAsync("web", owner);
        lab.Run(owner, "mbr resource move web-ip");
    }

    /// <summary>Injects the failure, checks the outcome, and returns the last four cells of its row.</summary>
    private static async Task<string> ObserveAsync(DebianLab lab, string owner, Failure failure)
    {
        var predicted = Predict(lab, owner, failure);
        Assert.Equal(failure.Unplugged == owner, predicted != owner);
        var (run, fencings) = (lab.Run(owner, ShowRun), lab.ReadFencings().Count);

        failure.Inject();
        var elapsed = Stopwatch.StartNew();
        if (lab.Names.Count == 2 || predicted != owner)
            await Eventually.HoldsAsync("a fencing", FencingTimeout, () => lab.ReadFencings().Count > fencings);
        else await Task.Delay(ObservationTime);

        const string Request = "curl --silent --max-time 1 10.0.0.100";
        await lab.WaitUntilAsync(DebianLab.Client, Request);
        var server = lab.Run(DebianLab.Client, Request).Trim();
        Assert.Equal(predicted, server);
        if (server == owner) Assert.Equal(run, lab.Run(owner, ShowRun));
        var service = server == owner ? "kept running" : $"moved in {(int)elapsed.Elapsed.TotalSeconds} s";
        var fenced = lab.ReadFencings().Skip(fencings).Select(static fencing => fencing.Host).DefaultIfEmpty("none");
        return $"{predicted} | {server} | {service} | {string.Join(", ", fenced)}";
    }

    private static string? Predict(DebianLab lab, string owner, Failure failure) =>
        JsonElement.Parse(lab.Run(owner, $"mbr whatif {failure.WhatIf} --json")).GetProperty("changes").EnumerateArray()
            .Where(static change => change.GetProperty("name").GetString() == "web")
            .Select(static change => change.GetProperty("to").GetString())
            .SingleOrDefault(owner);
}
