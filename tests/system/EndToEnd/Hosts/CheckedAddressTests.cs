using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Hosts;

/// <summary>The README's virtual IP, in front of an nginx that the cluster does not manage.</summary>
[Trait("Depth", "system")]
public sealed class CheckedAddressTests(ITestOutputHelper output)
{
    [LabFact]
    public async Task Address_leaves_a_dead_nginx_without_waiting_for_it_and_returns_when_the_other_one_fails()
    {
        using var lab = new DebianLab(output.WriteLine);
        foreach (var host in lab.Names) lab.Run(host, "systemctl start nginx");

        // A restart of the address on its node would wait for an hour.
        lab.StartCluster(
            """
            resources:
              - name: web-ip
                type: ip
                address: 10.0.0.100/24
                only: [n1, n2]
                prefer: n1
                start_timeout: 1h
                health: { http: "http://127.0.0.1/", every: 1s }

            """,
            hasFencing: false);
        await WaitUntilServedByAsync(lab, "n1");

        lab.Run("n1", "systemctl stop nginx");
        await WaitUntilServedByAsync(lab, "n2");
        Assert.Contains("health check http://127.0.0.1/ failed", lab.Run("n3", "mbr why web-ip"), StringComparison.Ordinal);

        lab.Run("n1", "systemctl start nginx");
        lab.Run("n2", "systemctl stop nginx");
        await WaitUntilServedByAsync(lab, "n1");
    }

    [LabFact]
    public async Task Dead_standby_is_reported_and_passed_over_until_its_nginx_is_back()
    {
        using var lab = new DebianLab(output.WriteLine);
        foreach (var host in lab.Names) lab.Run(host, "systemctl start nginx");
        lab.StartCluster(
            """
            resources:
              - name: web-ip
                type: ip
                address: 10.0.0.100/24
                prefer: [n1, n2, n3]
                start_timeout: 1h
                health: { http: "http://127.0.0.1/", every: 1s }

            """,
            hasFencing: false);
        await lab.WaitUntilAsync("n1", "mbr resource move web-ip n1");
        await WaitUntilServedByAsync(lab, "n1");

        lab.Run("n2", "systemctl stop nginx");
        await lab.WaitUntilAsync("n3", "{ mbr check problems || true; } | grep 'on n2, its health check fails'");
        lab.Crash("n1");
        await WaitUntilServedByAsync(lab, "n3");

        lab.Run("n2", "systemctl start nginx");
        await lab.WaitUntilAsync("n3", "why=$(mbr why web-ip) && [[ $why != *'health check fails'* ]]");
        Assert.True(lab.HasAddress("n3", "10.0.0.100"));
    }

    private static async Task WaitUntilServedByAsync(DebianLab lab, string host)
    {
        await lab.WaitUntilRunningAsync("web-ip", host);
        await lab.WaitUntilAsync(DebianLab.Client, $"curl -s -m 1 10.0.0.100 | grep {host}");
    }
}
