using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Hosts;

/// <summary>Since version 256, systemd hangs when it runs a command in a frozen unit.</summary>
[Trait("Depth", "system")]
public sealed class ServiceManagerTests(ITestOutputHelper output) : IDisposable
{
    private const string Sleeper = "[Service]\nExecStart=/bin/sleep infinity\nExecReload=/bin/true\n";

    private readonly DebianLab _lab = new(output.WriteLine);

    public void Dispose() => _lab.Dispose();

    [LabFact]
    public async Task Reload_of_a_unit_that_the_keeper_has_frozen_leaves_the_host_usable()
    {
        _lab.StartCluster(
            "timing: wan\nresources: [{ name: web, type: systemd, unit: nginx, prefer: n1, failback: always }]", hasFencing: false);
        await _lab.WaitUntilRunningAsync("web", "n1");

        _lab.SilencePort("n1");
        await _lab.WaitUntilAsync("n1", $"grep -x 1 {Freezer("nginx")}");
        _lab.Execute("n1", "timeout 3 systemctl reload nginx");

        await _lab.WaitUntilAsync("n1", "journalctl --quiet --unit membership-keeper | grep 'run a command in its frozen unit'");
        await _lab.WaitUntilAsync("n1", "timeout 3 systemctl is-active membershipd; ! pgrep -x nginx");
        _lab.Heal();
        await _lab.WaitUntilAsync(DebianLab.Client, "curl -fsm 1 10.0.0.1");
    }

    [LabFact]
    public async Task Node_with_a_silent_manager_is_reported_keeps_its_units_and_gets_no_new_unit_or_container()
    {
        const string IsReported = "(mbr status --json || true) | grep service-manager-silent";
        foreach (var host in _lab.Names) _lab.WriteFile(host, "/etc/systemd/system/job.service", Sleeper);
        foreach (var host in _lab.Names) _lab.Run(host, "tar -cP /usr/bin/busybox | podman import --quiet - localhost/box");
        _lab.WriteFile("n1", "/etc/systemd/system/other.service", Sleeper);
        _lab.StartCluster("""
            timing: wan
            resources:
              - { name: web, type: systemd, unit: nginx, prefer: n1, failback: always }
              - { name: job, type: systemd, unit: job, prefer: [n3, n1, n2], failback: always }
              - { name: box, type: container, image: localhost/box, command: [/usr/bin/busybox, sleep, "9999"], network: host,
                  stop_timeout: 1s, prefer: [n3, n1, n2], failback: always }
            """, hasFencing: false);
        await _lab.WaitUntilRunningAsync("web", "n1");
        await _lab.WaitUntilRunningAsync("job", "n3");
        await _lab.WaitUntilRunningAsync("box", "n3");

        _lab.Run("n1", $"systemctl start other; echo 1 >{Freezer("other")}; ! timeout 2 systemctl reload other");

        await _lab.WaitUntilAsync("n2", IsReported, TimeSpan.FromMinutes(3));
        await _lab.WaitUntilAsync("n2", "(mbr status --json || true) | grep resource-not-ready:box");
        _lab.Run("n2", "(mbr status || true) | grep 'The state of web is unknown'; mbr node standby n3");
        await _lab.WaitUntilRunningAsync("job", "n2");
        await _lab.WaitUntilRunningAsync("box", "n2");
        _lab.Run(DebianLab.Client, "curl -fsm 5 10.0.0.1");

        _lab.Run("n1", $"echo 0 >{Freezer("other")}");
        await _lab.WaitUntilAsync("n2", $"! {IsReported}");
    }

    private static string Freezer(string unit) => $"/sys/fs/cgroup/system.slice/{unit}.service/cgroup.freeze";
}
