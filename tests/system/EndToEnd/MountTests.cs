using Membership.EndToEnd.Diagnosis;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests a file system on a shared disk with real daemons. Each host reaches the disk through a loop device of its own.</summary>
[Trait("Depth", "system")]
public sealed class MountTests(ITestOutputHelper output) : IDisposable
{
    private const int TestTimeoutMilliseconds = 300_000;

    private const string Resources = """
          - { name: pages, type: mount, device: /run/shared-disk, at: /run/pages, fstype: ext4, prefer: [n2, n3], stop_timeout: 4s }
          - name: writer
            type: process
            command: [/bin/sh, -c, "hostname >>owners && sync owners && exec run-once writer"]
            directory: /run/pages
            with: pages

        """;

    private readonly string _image = Path.GetTempFileName();
    private readonly Dictionary<string, LoopDevice> _devices = [];

    [LoopDeviceFact(Timeout = TestTimeoutMilliseconds)]
    public async Task File_system_follows_its_service_through_a_busy_move_and_a_power_loss()
    {
        LoopDevice.CreateImage(_image, "pages");
        var topology = FencedCluster.ThreeNodes with { ExtraResources = FencedCluster.ThreeNodes.ExtraResources + Resources };
        await using var cluster = await FencedCluster.StartAsync(topology, output.WriteLine, AttachDisk);
        var first = (await cluster.WaitForStartAsync("writer")).Machine;
        var second = first == "n2" ? "n3" : "n2";

        // A process that the cluster does not know keeps the mount busy.
        cluster.Hosts.RunOrFail(first, "cd /run/pages; trap '' TERM; setsid sleep 1000 </dev/null >/dev/null 2>&1 &");
        cluster.Hosts.RunOrFail("n1", $"mbr resource move pages {second}");
        Assert.Equal(second, (await cluster.WaitForStartAsync("writer", after: 1)).Machine);
        Assert.Equal([second], ListHostsWithMount(cluster));
        cluster.AssertNobodyFenced();

        await cluster.Hosts.PowerOffAsync(second);
        var third = (await cluster.WaitForStartAsync("writer", after: 2)).Machine;
        await cluster.WaitUntilHealthyAsync();

        Assert.Equal([third], ListHostsWithMount(cluster));
        Assert.Equal($"{first}\n{second}\n{third}\n", cluster.Hosts.RunOrFail(third, "cat /run/pages/owners"));
        cluster.AssertNoSecondOwner();
        cluster.Hosts.RunOrFail(third, "mbr resource stop pages && e2fsck -fn /run/shared-disk");
    }

    public void Dispose()
    {
        foreach (var device in _devices.Values) device.Dispose();
        File.Delete(_image);
    }

    private void AttachDisk(SystemdHosts hosts)
    {
        foreach (var name in hosts.Names)
        {
            _devices[name] = new LoopDevice(_image);
            hosts.WriteFile(name, "/etc/systemd/user/shared-disk.service", $"""
                [Unit]
                Before=membership-keeper.service
                [Service]
                Type=oneshot
                ExecStart=/bin/ln -s {_devices[name].Path} /run/shared-disk

                """);
            hosts.EnableUnit(name, "shared-disk");
        }
    }

    private static IEnumerable<string> ListHostsWithMount(FencedCluster cluster) =>
        cluster.Hosts.Names.Where(name => cluster.Hosts.IsPoweredOn(name) && cluster.Hosts.Execute(name, "mountpoint /run/pages").Code == 0);

    private sealed class LoopDeviceFactAttribute : FactAttribute
    {
        public LoopDeviceFactAttribute() =>
            Skip = LoopDevice.DescribeMissing() ?? NamespaceTestRequirements.DescribeMissing(FencingTests.RequiredTools.Split(' '));
    }
}
