using System.Text.RegularExpressions;
using Membership.EndToEnd.Diagnosis;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Runs docs/guide/fencing.md as written, on hosts whose fake BMCs really power them off and on.</summary>
public sealed partial class FencingDocumentTests(ITestOutputHelper output)
{
    private const int MillisecondsPerMinute = 60_000;

    private const string DatabaseUnit = """
        [Service]
        ExecStart=/usr/bin/sleep infinity

        """;

    [LabFact(Timeout = 4 * MillisecondsPerMinute)]
    [Trait("Depth", "system")]
    public async Task Configuration_and_commands_in_the_fencing_manual_work_as_written()
    {
        var document = await System.IO.File.ReadAllTextAsync(
            Path.Combine(ExecutablesUnderTest.RepositoryRoot, "docs/guide/fencing.md"));
        var kind = new ClusterTopology(["n1", "n2", "n3"], 1, "{ mode: majority }");
        using var machines = kind.CreateHosts(output.WriteLine);
        await using var bmcs = new FakeFenceDevices(
            machines, kind.HostNames.ToDictionary(static name => name, static name => new[] { new Outlet($"10.0.9.1{name[1..]}", 1) }),
            "fence_ipmilan", "ipmi.secret");
        foreach (var name in kind.HostNames) machines.WriteFile(name, "/etc/systemd/system/postgresql.service", DatabaseUnit);
        await ClusterTopology.StartAsync(machines, kind.HostNames);
        await Eventually.HoldsAsync(
            "a healthy cluster", FencedCluster.WaitTimeout,
            () => kind.HostNames.All(name => StatusScreen.Capture(machines, name).State == "healthy"),
            () => string.Join('\n', kind.HostNames.Select(name => StatusScreen.Capture(machines, name))));

        foreach (var name in kind.HostNames) machines.Run(name, "mbr cluster manage");
        foreach (var name in kind.HostNames.Skip(1)) machines.Run(name, "rm /etc/membership/ipmi.secret");
        var blocks = ManualHosts.ReadCodeBlocks("guide/fencing.md");
        Assert.Equal(3, blocks.Count);
        foreach (var block in blocks)
            foreach (var name in block.Hosts) machines.Run(name, block.Text);

        await Eventually.HoldsAsync("db running", FencedCluster.WaitTimeout, () =>
            machines.Execute("n1", "mbr resource show db").Output.Contains("running", StringComparison.Ordinal));
        string[] commands =
        [
            .. InlineCommand().Matches(CommonCommandsSection().Match(document).Value).Select(static match => match.Groups["command"].Value),
        ];
        Assert.Equal(5, commands.Length);
        foreach (var command in commands) machines.Run("n1", command);
        Assert.Equal(["off 1", "on 1"], bmcs.GetRequests("10.0.9.13").Where(static line => line.StartsWith('o')));
    }

    [GeneratedRegex("## Common commands.*?## ", RegexOptions.Singleline)]
    private static partial Regex CommonCommandsSection();

    [GeneratedRegex("`(?<command>mbr [^`]+)`")]
    private static partial Regex InlineCommand();
}
