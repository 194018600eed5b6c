using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>The nodes of a pair serve in turn with the witness's votes, so that each misses what the other has acknowledged.</summary>
[Trait("Depth", "system")]
public sealed class WitnessCommandTests(ITestOutputHelper output)
{
    private const string Resources = """
        resources:
          - { name: web, type: systemd, unit: nginx, prefer: n1, exclusive: false }
          - { name: db, type: systemd, unit: mariadb, prefer: n1, exclusive: true }
        """;

    [LabFact]
    public async Task Stop_that_one_node_acknowledged_is_in_effect_when_both_are_back()
    {
        using var lab = new DebianLab(output.WriteLine);
        lab.StartCluster(Resources, hasFencing: false, hasWitness: true);
        await lab.WaitUntilRunningAsync("web", "n1");
        await lab.WaitUntilRunningAsync("db", "n1");
        lab.PowerOff("n2");
        await lab.WaitUntilAsync("n1", "mbr quorum status | grep -q 'n2.*\\(missing\\|absent\\)' && mbr resource stop web");
        lab.Run("n1", "mbr resource stop db");
        lab.PowerOff("n1");

        lab.PowerOn("n2");
        await lab.WaitUntilRunningAsync("web", "n2");
        Assert.Contains("commands-unknown", lab.Execute("n2", "mbr status --json").Output, StringComparison.Ordinal);
        lab.Run("n2", "if systemctl is-active mariadb; then exit 1; fi");

        lab.PowerOn("n1");
        await lab.WaitUntilAsync("n2", "test $(mbr resource list | grep -Ec '^ *(web|db) .*stopped') = 2");
        Assert.DoesNotContain("commands-unknown", lab.Execute("n2", "mbr status --json").Output, StringComparison.Ordinal);
        foreach (var host in (string[])["n1", "n2"]) lab.Run(host, "if systemctl is-active nginx mariadb; then exit 1; fi");
    }
}
