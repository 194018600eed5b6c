using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.PatchDay;

/// <summary>Which stops get a unit's own time limit, where that is longer than the cluster's default of 60 s.</summary>
[Trait("Depth", "system")]
public sealed class StopTimeoutTests(ITestOutputHelper output)
{
    [LabFact]
    public async Task Only_a_healthy_unit_without_a_configured_timeout_gets_its_own_longer_limit()
    {
        string[] units = ["healthy", "failing", "limited"];
        using var lab = new DebianLab(output.WriteLine);
        foreach (var unit in units)
        {
            lab.WriteFile(
                "n1", $"/etc/systemd/system/{unit}.service",
                "[Service]\nTimeoutStopSec=15min\nKillMode=mixed\n"
                + $"ExecStart=/bin/sh -c 'trap \"sleep 75; touch /lab/{unit}.flushed; exit\" TERM; sleep 1d & wait'\n");
        }

        lab.StartCluster("""
            resources:
              - { name: healthy, type: systemd, unit: healthy, only: n1, health: { command: [/bin/true] } }
              - { name: failing, type: systemd, unit: failing, only: n1, health: { command: [/usr/bin/test, "!", -e, /lab/fail] } }
              - { name: limited, type: systemd, unit: limited, only: n1 }

            """);
        foreach (var unit in units) await lab.WaitUntilRunningAsync(unit, "n1");
        lab.Run("n1", "mbr resource set limited stop_timeout=60s --yes");

        lab.Run("n1", "touch /lab/fail; for unit in healthy limited; do mbr resource stop $unit --wait 0; done");

        await lab.WaitUntilAsync("n1", "test -e /lab/healthy.flushed", TimeSpan.FromSeconds(120));
        foreach (var unit in units.Skip(1))
            Assert.Contains("status=9/KILL", lab.ReadJournal("n1", "-u", unit), StringComparison.Ordinal);
    }
}
