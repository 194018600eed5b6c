using Membership.EndToEnd.Diagnosis;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests a file system on a shared disk with real daemons. Each host reaches the disk through a loop device of its own.</summary>
[Trait("Depth", "system")]
public sealed class MountTests(ITestOutputHelper output)
{
    private const int TestTimeoutMilliseconds = 300_000;

    private const string Resources = """
          - { name: pages, type: mount, device: /dev/shared-files, at: /run/pages, fstype: ext4, prefer: [n2, n3], stop_timeout: 4s }
          - name: writer
            type: process
            command: [/bin/sh, -c, "hostname >>owners && sync owners && exec run-once writer"]
            directory: /run/pages
            with: pages

        """;

    [LabFact(Timeout = TestTimeoutMilliseconds)]
    public async Task File_system_follows_its_service_through_a_busy_move_and_a_power_loss()
    {
        var topology = FencedCluster.ThreeNodes with { ExtraResources = FencedCluster.ThreeNodes.ExtraResources + Resources };
        await using var cluster = await FencedCluster.StartAsync(topology, output.WriteLine);
        var first = (await cluster.WaitForStartAsync("writer")).Machine;
        var second = first == "n2" ? "n3" : "n2";

        // A process that the cluster does not know keeps the mount busy.
        cluster.Hosts.Run(first, "cd /run/pages; trap '' TERM; setsid sleep 1000 </dev/null >/dev/null 2>&1 &");
        cluster.Hosts.Run("n1", $"mbr resource move pages {second}");
        Assert.Equal(second, (await cluster.WaitForStartAsync("writer", after: 1)).Machine);
        Assert.Equal([second], ListHostsWithMount(cluster));
        cluster.AssertNobodyFenced();

        cluster.Hosts.Crash(second);
        var third = (await cluster.WaitForStartAsync("writer", after: 2)).Machine;
        await cluster.WaitUntilHealthyAsync();

        Assert.Equal([third], ListHostsWithMount(cluster));
        Assert.Equal($"{first}\n{second}\n{third}\n", cluster.Hosts.Run(third, "cat /run/pages/owners"));
        cluster.AssertNoSecondOwner();
        cluster.Hosts.Run(third, "mbr resource stop pages && e2fsck -fn /dev/shared-files");
    }

    private static IEnumerable<string> ListHostsWithMount(FencedCluster cluster) =>
        cluster.Hosts.Names.Where(name => cluster.Hosts.HasMounted(name, "shared-files"));
}
