using Membership.Manual;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.ManualSetup;

/// <summary>Types the pages that create an unmanaged cluster.</summary>
[Trait("Depth", "system")]
public sealed class FirstSetupTests(ITestOutputHelper output)
{
    [LabFact]
    public async Task Manual_setup_works_as_documented_with_programs_from_source()
    {
        var sections = ManualCommands.ReadBySection(ManualPage.Read("recipes/manual-setup.md"));
        var steps = sections.Where(static section => char.IsDigit(section.Key[0])).SelectMany(static section => section).ToList();
        using var hosts = new ManualHosts(["n1", "n2", "n3"], output.WriteLine);
        foreach (var host in hosts.Lab.Names) hosts.Lab.Run(host, "dpkg --purge membership; mkdir -p /lab/source/.build");

        // The hosts have no network for a build, so they get the result of the first command, as the page suggests.
        var root = ExecutablesUnderTest.RepositoryRoot;
        var build = ExternalCommand.Execute("env", TimeSpan.FromMinutes(10), "-C", root, "sh", "-c", sections["From source"].First().Text);
        Assert.True(build.Code == 0, build.Error);
        foreach (var folder in (string[])[".build/current", "packaging"]) hosts.Lab.Share(Path.Join(root, folder), $"source/{folder}");
        foreach (var command in sections["From source"].Skip(1))
            await hosts.RunAsync(command with { Text = $"cd /lab/source; {command.Text}" });

        foreach (var command in steps) await hosts.RunAsync(command);

        Assert.InRange(steps.Count, 25, 100);
        Assert.Single(steps, static command => command.ExpectedOutput is not null);
    }

    [LabFact]
    public async Task Migration_from_corosync_works_as_documented()
    {
        var commands = ManualCommands.Read(ManualPage.Read("migration/from-corosync.md"));
        string[] names = ["alpha", "beta", "gamma"];
        using var hosts = new ManualHosts(names, output.WriteLine, "--subnets", "eth0=10.20.0. eth1=10.21.0.");
        var file = hosts.Lab.Share(
            Path.Join(ExecutablesUnderTest.RepositoryRoot, "tests/integration/Cli.Tests/corosync/pcs-three.conf"), "corosync.conf");
        foreach (var host in names) hosts.Lab.Run(host, $"cp {file} /etc/corosync");

        foreach (var command in commands) await hosts.RunAsync(command);

        await hosts.AssertManagedAsync(names);
        Assert.InRange(commands.Count, 14, 100);
    }
}
