using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.PatchDay;

/// <summary>Exclusive units that stay enabled, as their packages install them, start only where the cluster runs them.</summary>
[Trait("Depth", "system")]
public sealed class EnabledUnitTests(ITestOutputHelper output)
{
    private const string Gates = "/etc/systemd/system/*.d/zz-membership-gate.conf";

    /// <summary>Without a mount, only the gate keeps MariaDB from starting on the host's own data.</summary>
    private const string Resources = """
        resources:
          - { name: db, type: systemd, unit: mariadb, exclusive: true, prefer: [n1, n2], only: [n1, n2] }
          - { name: pg, type: systemd, unit: postgresql, exclusive: true, with: db }
          - { name: box, type: systemd, unit: box, exclusive: true, with: db }
        """;

    /// <summary>Each unit records its starts. A skipped start runs no command. Debian 12 has no Quadlet.</summary>
    private const string EnableUnits = """
        if command -v podman; then
            mkdir -p /srv/box/usr/bin /etc/containers/systemd
            cp /usr/bin/busybox /srv/box/usr/bin && ln -s busybox /srv/box/usr/bin/sleep
            printf '%s\n' [Container] Rootfs=/srv/box 'Exec=/usr/bin/sleep 1d' Network=none StopTimeout=0 \
                [Install] WantedBy=multi-user.target >/etc/containers/systemd/box.container
        else
            printf '%s\n' [Service] 'ExecStart=/bin/sleep 1d' [Install] WantedBy=multi-user.target >/etc/systemd/system/box.service
            systemctl enable box
        fi
        for unit in mariadb postgresql@ box; do
            printf '[Service]\nExecStartPre=+/bin/sh -c "echo %%H >>/lab/%%p.starts"\n' |
                install -D -m 644 /dev/stdin /etc/systemd/system/$unit.service.d/record.conf
        done
        echo auto | tee /etc/postgresql/*/main/start.conf
        systemctl enable mariadb postgresql
        systemctl daemon-reload
        """;

    private static readonly string[] RecordedUnits = ["mariadb", "postgresql", "box"];

    [LabFact]
    public async Task Services_never_run_twice_through_reboots_reinstallations_and_a_power_cut()
    {
        using var lab = await StartAsync();
        async Task AssertOnlyStartedOnAsync(string owner)
        {
            foreach (var host in lab.Names) await lab.WaitUntilAsync(host, "mbr check quorum --warn 0 && mbr check resources");
            await lab.WaitUntilAsync(owner, "mariadb -e 'select 1' && pg_isready && systemctl is-active box");
            foreach (var file in RecordedUnits.Select(unit => Path.Join(lab.SharedDirectory, $"{unit}.starts")))
            {
                Assert.All(await File.ReadAllLinesAsync(file), host => Assert.Equal(owner, host));
                await File.WriteAllTextAsync(file, "");
            }
        }

        await AssertOnlyStartedOnAsync("n1");
        // The first probe may have preceded the gates.
        await lab.WaitUntilAsync("n1", "{ mbr status --json || true; } | jq -e 'all(.problems[]?; .id | test(\"^starts-by\") | not)'");

        lab.Reboot("n3");
        await AssertOnlyStartedOnAsync("n1");
        lab.Reboot("n2");
        await AssertOnlyStartedOnAsync("n1");
        lab.Reboot("n1");
        await AssertOnlyStartedOnAsync("n2");

        foreach (var host in (string[])["n1", "n2"]) lab.Run(host, "apt-get install --reinstall mariadb-server");
        Assert.Contains("cluster-allows-start", lab.Execute("n1", "systemctl status --full mariadb").Output, StringComparison.Ordinal);
        await AssertOnlyStartedOnAsync("n2");

        lab.PowerOff("n2");
        await lab.WaitUntilRunningAsync("db", "n1");
        lab.PowerOn("n2");
        await AssertOnlyStartedOnAsync("n1");
    }

    [LabFact]
    public async Task Hold_emergency_leaving_and_package_removal_let_an_operator_start_the_unit()
    {
        const string Start = "systemctl start mariadb; systemctl is-active mariadb";
        using var lab = await StartAsync();

        lab.Run("n1", "mbr resource hold db");
        Assert.Equal("inactive", lab.Execute("n2", Start).Output.Trim());
        lab.Run("n1", "systemctl stop mariadb");
        await lab.WaitUntilAsync("n2", Start);
        lab.Run("n2", "systemctl stop mariadb");
        await lab.WaitUntilAsync("n1", Start);
        lab.Run("n1", "mbr resource release db");

        lab.Run("n3", $"mbr cluster leave --yes && ! ls {Gates} && {Start}");

        lab.Run("n2", "systemctl stop membershipd membership-keeper");
        Assert.Equal("inactive", lab.Execute("n2", Start).Output.Trim());
        lab.Run("n2", $"install -D /dev/null /run/membership-keeper/cluster-allows-start/mariadb.service && {Start}");

        lab.Run("n2", $"apt-get remove --yes membership && ! ls {Gates} && systemctl start postgresql && pg_isready");
    }

    [LabFact]
    public async Task Standby_boots_without_the_disk_that_its_unit_requires_and_a_copy_without_a_gate_is_stopped()
    {
        using var lab = new DebianLab(output.WriteLine);
        foreach (var host in lab.Names)
            lab.Run(host, """
                cd /etc/systemd/system
                printf '%s\n' [Mount] What=/dev/shared-files Where=/srv/files Type=ext4 >srv-files.mount
                printf '%s\n' [Service] 'ExecStart=/bin/sleep 1d' [Install] WantedBy=multi-user.target | tee app.service >late.service
                printf '%s\n' [Unit] RequiresMountsFor=/srv/files >>app.service
                systemctl enable app late
                """);
        lab.StartCluster("""
            resources:
              - { name: files, type: mount, device: /dev/shared-files, at: /srv/files, fstype: ext4, prefer: n1 }
              - { name: app, type: systemd, unit: app, with: files }

            """);
        await lab.WaitUntilRunningAsync("app", "n1");
        await lab.WaitUntilAsync("n2", $"test $(ls {Gates} | wc -l) = 2");

        lab.Run("n1", "mbr fence off n2 --yes n2 && mbr resource add late systemd unit=late prefer=n1 --yes");
        await lab.WaitUntilRunningAsync("late", "n1");
        lab.PowerOn("n2");

        await lab.WaitUntilAsync("n2", "journalctl -b -u membership-keeper | grep 'late: the unmanaged copy was stopped'");
        Assert.NotEqual(0, lab.Execute("n2", "findmnt /srv/files || systemctl is-active app late").Code);
        lab.Run("n1", "systemctl is-active app && systemctl is-active late");
    }

    private async Task<DebianLab> StartAsync()
    {
        var lab = new DebianLab(output.WriteLine);
        try
        {
            foreach (var host in lab.Names) lab.Run(host, EnableUnits);
            lab.StartCluster($"{Resources}\n");
            await lab.WaitUntilRunningAsync("box", "n1");
            foreach (var host in lab.Names) await lab.WaitUntilAsync(host, $"test $(ls {Gates} | wc -l) = 4");
            return lab;
        }
        catch
        {
            lab.Dispose();
            throw;
        }
    }
}
