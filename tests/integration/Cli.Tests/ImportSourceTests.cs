namespace Membership.Cli.Tests;

/// <summary>Tests the errors for a second file after corosync.conf.</summary>
public sealed class ImportSourceTests
{
    [Theory]
    [InlineData("", "second is empty")]
    [InlineData("a shopping list\n", "second is neither a corosync.conf nor a Pacemaker configuration")]
    [InlineData("totem {\n}\n", "second is an extra file")]
    public async Task Second_file_is_named_for_what_it_is(string text, string expected)
    {
        using var scratch = new ScratchDirectory();
        await File.WriteAllTextAsync(scratch["corosync.conf"], "totem {\n}\n");
        await File.WriteAllTextAsync(scratch["second"], text);

        var run = await MbrRun.RunWithSetupAsync(
            new MbrSetup(new FakeConnector()), "config", "import", scratch["corosync.conf"], scratch["second"]);

        Assert.Equal(64, run.ExitCode);
        Assert.Contains(expected, run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("config_version: 3", true)]
    [InlineData("", false)]
    public async Task File_of_Proxmox_VE_gets_the_advice_to_keep_corosync(string setting, bool isProxmox)
    {
        using var scratch = new ScratchDirectory();
        await File.WriteAllTextAsync(
            scratch["corosync.conf"],
            $"totem {{\n{setting}\n}}\nnodelist {{\nnode {{\nname: n1\nnodeid: 1\nquorum_votes: 1\nring0_addr: 10.0.0.1\n}}\n}}\n");

        var run = await MbrRun.RunWithSetupAsync(new MbrSetup(new FakeConnector()), "config", "import", scratch["corosync.conf"]);

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Equal(isProxmox, run.Error.Contains("action needed: if this is a Proxmox VE cluster", StringComparison.Ordinal));
    }
}
