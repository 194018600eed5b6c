using Membership.EndToEnd.Diagnosis;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests exclusive resources during maintenance: clean stops, holds, and services that an operator starts by hand.</summary>
[Trait("Depth", "system")]
public sealed class MaintenanceTests(ITestOutputHelper output)
{
    private const int TestTimeoutMilliseconds = 300_000;

    /// <summary>Installs a copy of the disk script as a service that the cluster does not know yet.</summary>
    private const string InstallArchiveCommand = "sed s/disk/archive/g /usr/sbin/disk >/usr/sbin/archive && chmod +x /usr/sbin/archive";

    private const string ConfigureArchiveCommand =
        "echo '  - { name: archive, type: script, script: /usr/sbin/archive, prefer: n1, exclusive: true }' "
        + ">>/etc/membership/membership.yaml";

    [LabFact(Timeout = TestTimeoutMilliseconds)]
    public async Task Clean_stop_in_a_pair_moves_the_group_grants_locks_and_fences_nobody()
    {
        const string Group = """
              - { name: disk, type: script, script: /usr/sbin/disk, prefer: n1, exclusive: true }
              - { name: db, type: process, command: [/usr/sbin/run-once, db], with: disk, exclusive: true }
            fencing: { delay: 5s, for_locks: true }

            """;
        await using var pair = await FencedCluster.StartAsync(FencedCluster.TwoNodes with { ExtraResources = Group }, output.WriteLine);
        var stopped = pair.OwnerOf("db");
        var peer = pair.Hosts.Names.Single(name => name != stopped);

        pair.Hosts.Run(stopped, "systemctl stop membershipd");

        await pair.WaitForFieldsAsync(peer, stopped, "present:false", "left_cleanly:true");
        await pair.WaitForFieldsAsync(peer, "db", "state:running", $"owner:{peer}");
        pair.Hosts.Run(peer, "mbr lock run report --wait 45s -- true");
        pair.AssertNobodyFenced();

        pair.Hosts.Run(stopped, "systemctl start membershipd");
        await pair.WaitUntilHealthyAsync();
        pair.AssertNobodyFenced();
        pair.AssertNoSecondOwner();
    }

    [LabFact(Timeout = TestTimeoutMilliseconds)]
    public async Task Held_service_that_fails_its_check_is_reported_and_not_stopped()
    {
        await using var cluster = await StartAsync();
        var (owner, startCount) = (cluster.OwnerOf("disk"), cluster.CountStarts("disk"));

        cluster.Hosts.Run(owner, "mbr resource hold disk && touch /run/disk.fails");

        Assert.Equal("mbr resource release disk", (await cluster.WaitForProblemAsync(owner, "disk: it is on hold and")).Command);
        Assert.Equal("degraded", StatusScreen.Capture(cluster.Hosts, owner).State);
        cluster.Hosts.Run(owner, "kill -0 $(cat /run/disk) && rm /run/disk.fails");
        await cluster.WaitForFieldsAsync(owner, "disk", "state:running", $"owner:{owner}", "held:true");
        cluster.Hosts.Run(owner, "mbr resource release disk");
        await cluster.WaitUntilHealthyAsync();
        Assert.Equal(startCount, cluster.CountStarts("disk"));
    }

    [LabFact(Timeout = TestTimeoutMilliseconds)]
    public async Task Release_adopts_the_copy_that_was_just_started_by_hand()
    {
        await using var cluster = await StartAsync();
        var startCount = cluster.CountStarts("disk");
        var spare = await HoldAndStopDiskAsync(cluster);

        cluster.Hosts.Run(spare, "disk start && mbr resource release disk");

        await cluster.WaitForFieldsAsync(spare, "disk", "state:running", $"owner:{spare}", "held:false", "unmanaged_on:[]");
        Assert.Equal(startCount + 1, cluster.CountStarts("disk"));
        cluster.AssertNoSecondOwner();
        cluster.AssertNobodyFenced();
    }

    [LabFact(Timeout = TestTimeoutMilliseconds)]
    public async Task Release_fences_an_isolated_node_on_which_the_service_was_started_by_hand()
    {
        await using var cluster = await StartAsync();
        var (observer, startCount) = (cluster.OwnerOf("db"), cluster.CountStarts("disk"));
        var spare = await HoldAndStopDiskAsync(cluster);
        cluster.Hosts.Run(spare, "disk start");
        await cluster.WaitForFieldsAsync(observer, "disk", $"unmanaged_on:[{spare}]");

        cluster.Hosts.PullCable(spare);
        await cluster.WaitForFieldsAsync(observer, spare, "present:false");
        cluster.AssertNobodyFenced();
        cluster.Hosts.Run(observer, "mbr resource release disk --wait 0");

        await cluster.WaitForStartAsync("disk", startCount + 1);
        Assert.Contains($"off {spare[1..]}", cluster.FenceDevices.GetRequests(FencedCluster.PduAddress));
        cluster.AssertNoSecondOwner();
    }

    [LabFact(Timeout = TestTimeoutMilliseconds)]
    public async Task Reload_adopts_an_added_service_where_it_already_runs()
    {
        await using var cluster = await StartAsync();

        AddArchive(cluster, "n2", "archive start");

        await cluster.WaitForFieldsAsync("n1", "archive", "state:running", "owner:n2", "unmanaged_on:[]");
        Assert.Equal(1, cluster.CountStarts("archive"));
        cluster.AssertNoSecondOwner();
    }

    [LabFact(Timeout = TestTimeoutMilliseconds)]
    public async Task Hanging_probe_blocks_the_start_until_an_operator_starts_without_that_node()
    {
        await using var cluster = await StartAsync();

        AddArchive(cluster, "n3", "touch /run/archive.hangs");

        await cluster.WaitForProblemAsync("n1", "archive is blocked", "n3");
        Assert.Contains("start archive --without n3", StatusScreen.Capture(cluster.Hosts, "n1").Text, StringComparison.Ordinal);
        await cluster.WaitForFieldsAsync("n1", "archive", "state:blocked", "code:not-probed", "awaited_probes:[n3]");
        Assert.Equal(0, cluster.CountStarts("archive"));
        cluster.Hosts.Run("n1", "mbr resource start archive --without n3");
        Assert.Equal("n1", (await cluster.WaitForStartAsync("archive")).Machine);
        cluster.AssertNobodyFenced();
    }

    private Task<FencedCluster> StartAsync() => FencedCluster.StartAsync(FencedCluster.ThreeNodes, output.WriteLine);

    /// <summary>Puts disk on hold and stops it by hand. Returns a node that has had neither exclusive service.</summary>
    private static async Task<string> HoldAndStopDiskAsync(FencedCluster cluster)
    {
        var owner = cluster.OwnerOf("disk");
        cluster.Hosts.Run(owner, "mbr resource hold disk && disk stop");
        await cluster.WaitForProblemAsync(owner, "disk: it is on hold and");
        return cluster.Hosts.Names.First(name => name != owner && name != cluster.OwnerOf("db"));
    }

    /// <summary>Installs the archive service, runs a command on one host, and then adds the service to the configuration.</summary>
    private static void AddArchive(FencedCluster cluster, string host, string command)
    {
        foreach (var name in cluster.Hosts.Names) cluster.Hosts.Run(name, InstallArchiveCommand);
        cluster.Hosts.Run(host, command);
        foreach (var name in cluster.Hosts.Names) cluster.Hosts.Run(name, ConfigureArchiveCommand);
        cluster.Hosts.Run("n1", "mbr config reload");
    }
}
