using System.Diagnostics;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.NetworkRecipes;

/// <summary>
/// Runs the cluster of docs/recipes/serial-link.md on a veth pair that the page's own script throttles. PPP itself needs a guest.
/// </summary>
[Trait("Depth", "system")]
public sealed class SerialLinkTests(ITestOutputHelper output)
{
    private const string Refusal = "not sent: only a serial link is up";
    private const string SendMebibyte = "mbr group send bulk --count 1 --size 1048576";

    [LabFact]
    public async Task Serial_line_alone_keeps_the_view_refuses_bulk_data_and_carries_a_move()
    {
        using var hosts = new ManualHosts(["n1", "n2"], output.WriteLine, "--subnets", "eth0=10.0.0. ppp0=10.0.9.");
        await StartAsync(hosts);
        await hosts.RunAsync("n1", SendMebibyte);
        var views = ReadViews(hosts);
        Assert.NotEmpty(views);

        hosts.Lab.SilencePort("n1", "eth0");
        await hosts.RunAsync("n1", "[[ $(mbr check links) == *'not up: n2/A'* ]]", isRepeated: true);

        await hosts.RunAsync("n1", "mbr group send bulk --count 1 --size 1024");
        string[] excessive = [SendMebibyte, "mbr ring send --count 1 --size 1025", "mbr group send bulk --count 1024 --size 1024"];
        foreach (var send in excessive)
            Assert.Contains(Refusal, await hosts.RunAsync("n1", $"! {send} >/run/sent 2>&1 && tail /run/sent"), StringComparison.Ordinal);
        var started = Stopwatch.GetTimestamp();
        await hosts.RunAsync("n1", "mbr resource move web-ip n2");
        output.WriteLine($"the move took {Stopwatch.GetElapsedTime(started).TotalSeconds:0.0} s, including the start of mbr");
        Assert.Equal((false, true), (hosts.Lab.HasAddress("n1", "10.0.0.100"), hosts.Lab.HasAddress("n2", "10.0.0.100")));
        await hosts.RunAsync("n2", "mbr lock run job -- true");
        Assert.DoesNotContain("link-narrow", await hosts.RunAsync("n1", "mbr status --json || true"), StringComparison.Ordinal);

        hosts.Lab.Heal();
        await hosts.RunAsync("n1", "mbr check links", isRepeated: true);
        await hosts.RunAsync("n1", SendMebibyte);
        Assert.Equal(views, ReadViews(hosts));

        await hosts.RunAsync("n2", "systemctl stop membershipd");
        await hosts.RunAsync("n1", "[[ $(mbr check links) == *'0 of 2 links up'* ]]", isRepeated: true);
        await hosts.RunAsync("n1", SendMebibyte);
    }

    private static async Task StartAsync(ManualHosts hosts)
    {
        var isPpp = ManualHosts.ReadCodeBlocks("recipes/serial-link.md").ToLookup(static block => block.Section == "Set up PPP");
        foreach (var block in isPpp[true].Where(static block => block.File is not null)) await hosts.RunBlockAsync(block);
        foreach (var node in (string[])["n1", "n2"])
            await hosts.RunAsync(node, "ip link set ppp0 mtu 1280; PPP_IPPARAM=cluster PPP_IFACE=ppp0 /etc/ppp/ip-up.d/cluster");
        foreach (var block in isPpp[true].Where(static block => block.IsRepeated).Concat(isPpp[false])) await hosts.RunBlockAsync(block);
        await hosts.RunAsync("n1", "mbr check resources", isRepeated: true);
        await hosts.RunAsync("n1", "mbr resource move web-ip n1");
    }

    private static string[] ReadViews(ManualHosts hosts) =>
        hosts.Lab.Run("n1", $"{ManualHosts.Log} | grep 'view regular'").Split('\n');
}
