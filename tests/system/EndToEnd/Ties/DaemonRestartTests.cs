using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Ties;

/// <summary>Restarts a daemon under systemd while its peer is absent (invariants I133 and I134).</summary>
[Trait("Depth", "system")]
public sealed class DaemonRestartTests(ITestOutputHelper output)
{
    private const string ShowRun = "systemctl show --property=InvocationID nginx";

    [LabFact]
    public async Task Owner_that_restarts_in_a_partition_still_fences_its_peer()
    {
        using var lab = new DebianLab(output.WriteLine, hosts: 2);
        await StartAsync(lab, exclusive: "true");
        var run = lab.Run("n1", ShowRun);

        lab.SilencePath("n1", "n2");
        await lab.WaitUntilAsync("n1", "mbr node list | grep 'n2 .*unreachable'");
        lab.Run("n1", "systemctl restart membershipd");

        await Eventually.HoldsAsync("a fencing", TimeSpan.FromMinutes(1), () => lab.ReadFencings().Count > 0);
        Assert.Equal("n2", lab.ReadFencings()[0].Host);
        Assert.Equal(run, lab.Run("n1", ShowRun));
    }

    [LabFact]
    public async Task Last_node_with_a_witness_keeps_an_ordinary_service()
    {
        using var lab = new DebianLab(output.WriteLine, hosts: 3);
        await StartAsync(lab, exclusive: "false");
        var run = lab.Run("n1", ShowRun);
        lab.PowerOff("n2");
        await lab.WaitUntilAsync("n1", "mbr quorum status | grep '2 of 3 votes'");

        lab.Run("n1", "systemctl restart membershipd");
        await lab.WaitUntilAsync("n1", "why=$(mbr why web); grep chosen <<<$why; ! grep 'while the daemon restarts' <<<$why");
        Assert.Contains("keep running", lab.ReadJournal("n1", "--unit", "membershipd"), StringComparison.Ordinal);
        Assert.DoesNotContain("frozen", lab.ReadJournal("n1", "--unit", "membership-keeper"), StringComparison.Ordinal);

        lab.Run("n1", "systemctl kill --signal KILL membershipd");
        await lab.WaitUntilAsync("n1", "journalctl --unit membership-keeper | grep 'web: continues after'");
        Assert.Equal(run, lab.Run("n1", ShowRun));
    }

    private static async Task StartAsync(DebianLab lab, string exclusive)
    {
        var settings = $"resources: [{{ name: web, type: systemd, unit: nginx, exclusive: {exclusive} }}]";
        lab.StartCluster(settings, hasWitness: lab.Names.Count > 2);
        await lab.WaitUntilAsync("n1", $"mbr quorum status | grep '{lab.Names.Count} of {lab.Names.Count} votes'");
        lab.Run("n1", "mbr resource move web n1");
        await lab.WaitUntilRunningAsync("web", "n1");
        await lab.WaitUntilAsync("n1", "mbr check problems");
    }
}
