using System.Text.RegularExpressions;
using Membership.EndToEnd.Diagnosis;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Runs docs/operating/fencing.md as written, on simulated hosts whose fake BMCs really power them off and on.</summary>
public sealed partial class FencingDocumentTests(ITestOutputHelper output)
{
    private const string File = "/etc/membership/membership.yaml";
    private const int Minute = 60_000;

    private const string Database = """
        [Service]
        ExecStart=/usr/bin/sleep infinity

        """;

    [RootFact(FencingTests.Tools, Timeout = 4 * Minute)]
    [Trait("Depth", "system")]
    public async Task Its_file_and_every_command_work_as_written()
    {
        var document = await System.IO.File.ReadAllTextAsync(Path.Combine(DaemonProgram.RepositoryRoot, "docs/operating/fencing.md"));
        var kind = new ClusterKind(["n1", "n2", "n3"], 1, "{ mode: majority }");
        await using var machines = new BootedMachines(kind.Machines, kind.Links, output.WriteLine);
        await using var boards = new PowerDevices(machines, kind.Machines.ToDictionary(static name => name, static name => new[] { new Outlet($"10.98.9.1{name[1..]}", 1) }), "fence_ipmilan", "ipmi.secret");
        kind.Prepare(machines);
        foreach (var name in kind.Machines) machines.Write(name, "/etc/systemd/user/postgresql.service", Database);
        await Task.WhenAll(kind.Machines.Select(machines.BootAsync));
        await Eventually.HoldsAsync("a healthy cluster", FencedCluster.Limit, () => kind.Machines.All(name => FirstScreen.Of(machines, name).State == "healthy"), () => string.Join('\n', kind.Machines.Select(name => FirstScreen.Of(machines, name))));

        foreach (var name in kind.Machines) machines.Type(name, $"sed -i '/^nodes:/,$d' {File}; cat >>{File} <<'END'\n{Local(Section().Match(document).Groups["text"].Value)}END");
        var blocks = DocumentMachines.Read("fencing.md");
        Assert.Equal(3, blocks.Count);
        foreach (var block in blocks)
            foreach (var name in block.Machines) machines.Type(name, block.Text);

        await Eventually.HoldsAsync("db running", FencedCluster.Limit, () => machines.Execute("n1", "mbr resource show db").Output.Contains("running", StringComparison.Ordinal));
        string[] commands = [.. Typed().Matches(EveryDay().Match(document).Value).Select(static typed => typed.Groups["command"].Value)];
        Assert.Equal(5, commands.Length);
        foreach (var command in commands) machines.Type("n1", command);
        Assert.Equal(["off 1", "on 1"], boards.Asked("10.98.9.13").Where(static line => line.StartsWith('o')));
    }

    private static string Local(string text) => text.Replace("10.0.", "10.98.", StringComparison.Ordinal);

    [GeneratedRegex("```yaml\n(?<text>.*?)```", RegexOptions.Singleline)]
    private static partial Regex Section();

    [GeneratedRegex("## Common commands.*?## ", RegexOptions.Singleline)]
    private static partial Regex EveryDay();

    [GeneratedRegex("`(?<command>mbr [^`]+)`")]
    private static partial Regex Typed();
}
