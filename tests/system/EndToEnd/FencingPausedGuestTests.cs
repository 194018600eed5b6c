using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>A host that counted as off while it was only paused must not flush its database onto the successor's disk.</summary>
[Trait("Depth", "system")]
public sealed class FencingPausedGuestTests(ITestOutputHelper output)
{
    private static readonly TimeSpan PauseBeyondGrace = TimeSpan.FromSeconds(15);

    [LabFact]
    public async Task Database_that_resumes_after_its_grace_and_stays_cut_off_is_killed_without_a_shutdown()
    {
        using var lab = new DebianLab(output.WriteLine);
        lab.StartCluster(
            """
            resources:
              - { name: disk, type: mount, device: /dev/shared-db, at: /var/lib/mysql, fstype: ext4, prefer: n1 }
              - { name: db, type: systemd, unit: mariadb, with: disk, exclusive: true }

            """,
            hasFencing: false);
        await lab.WaitUntilRunningAsync("db", "n1");
        lab.SilencePort("n1");
        lab.SetPaused("n1", true);
        await Task.Delay(PauseBeyondGrace);
        lab.SetPaused("n1", false);

        await lab.WaitUntilAsync("n1", "! pgrep -x mariadbd && ! findmnt /var/lib/mysql");
        var journal = lab.ReadJournal("n1");
        Assert.Contains("the grace ended while the keeper was not running", journal, StringComparison.Ordinal);
        Assert.DoesNotContain("Normal shutdown", journal, StringComparison.Ordinal);
    }
}
