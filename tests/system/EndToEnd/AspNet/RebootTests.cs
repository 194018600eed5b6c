using Membership.EndToEnd.SharedState;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.AspNet;

/// <summary>Reboots all hosts under an application in containers, which systemd stops only after the daemons, as with Docker.</summary>
[Trait("Depth", "system")]
public sealed class RebootTests(ITestOutputHelper output)
{
    private const string Post = "curl -sf --noproxy '*' --max-time 20 -X POST";

    private const string Unit = """
        [Unit]
        Before=membershipd.service

        [Service]
        ExecStart=unshare --pid --uts --mount-proc --fork /opt/shop/Membership.SessionApplication --urls http://*:8080
        TimeoutStopSec=10
        Restart=always

        [Install]
        WantedBy=multi-user.target
        """;

    private static readonly TimeSpan Lateness = TimeSpan.FromMinutes(2), BootLimit = TimeSpan.FromMinutes(2);

    [LabFact]
    public async Task Sessions_survive_a_reboot_of_all_hosts_also_if_the_last_one_returns_late()
    {
        using var lab = new DebianLab(output.WriteLine);
        lab.Share(Path.GetDirectoryName(ApplicationProcess.FindProgram("SessionApplication"))!, "shop");   // The path has a folder.
        lab.StartCluster("timing: wan", hasFencing: false);
        foreach (var host in lab.Names)
        {
            lab.WriteFile(host, "/etc/systemd/system/shop.service", Unit);
            lab.Run(host, "cp -r /lab/shop /opt/shop; systemctl enable --now shop");
        }
        await WaitUntilReadyAsync(lab);
        lab.Run("n1", $"for user in ann bob; do {Post} -c /lab/$user localhost:8080/step/1; done");
        lab.Run("n1", $"{Post} -b /lab/bob localhost:8080/logout");

        await Task.WhenAll(lab.Names.Select(host => Task.Run(() => lab.Reboot(host))));
        await WaitUntilReadyAsync(lab);
        CheckSessions(lab, "1");

        lab.Run("n2", $"{Post} -b /lab/ann localhost:8080/step/2");
        foreach (var host in lab.Names)
        {
            lab.Run(host, "systemd-run --on-active=1 --timer-property=AccuracySec=100ms systemctl poweroff");
            await Eventually.HoldsAsync($"{host} is off", BootLimit, () => !lab.IsRunning(host));
        }
        foreach (var host in lab.Names.SkipLast(1)) lab.Boot(host);
        await Task.Delay(Lateness);
        lab.Boot(lab.Names[^1]);
        await WaitUntilReadyAsync(lab);
        CheckSessions(lab, "2");
    }

    private static async Task WaitUntilReadyAsync(DebianLab lab)
    {
        foreach (var host in lab.Names) await lab.WaitUntilAsync(host, $"{Post} localhost:8080/ready | grep -x Healthy", BootLimit);
    }

    private static void CheckSessions(DebianLab lab, string step) => Assert.All(lab.Names, host => Assert.Equal(
        (step, ""), (lab.Run(host, $"{Post} -b /lab/ann localhost:8080/read"), lab.Run(host, $"{Post} -b /lab/bob localhost:8080/read"))));
}
