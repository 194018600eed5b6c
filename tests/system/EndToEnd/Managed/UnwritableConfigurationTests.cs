using Xunit;

namespace Membership.EndToEnd.Managed;

/// <summary>Nodes whose files may not or cannot be written.</summary>
[Trait("Depth", "system")]
public sealed class UnwritableConfigurationTests
{
    [Fact]
    public async Task Files_of_an_unmanaged_cluster_never_change()
    {
        await using var cluster = new ManagedCluster(isManaged: false);
        var before = ListFiles();
        await cluster.Daemons.StartAllAsync();

        string[] commands =
            [cluster.PrepareApply("# one\n"), "config edit", "config rollback --yes", "resource add a consumer --yes", "resource remove a"];
        foreach (var command in commands) await cluster.RunAsync(1, command, 65, "mbr cluster manage");
        await cluster.RunAsync(1, "config reload");

        Assert.Equal(before, ListFiles());
        Assert.All(ManagedCluster.Nodes, node => Assert.False(Directory.Exists(cluster.GetBundleDirectory(node))));

        List<string> ListFiles() =>
        [
            .. ManagedCluster.Nodes.SelectMany(node => Directory.GetFiles(cluster.GetPath(node, "")).Order(StringComparer.Ordinal))
                .Select(static file => $"{file} {File.GetLastWriteTimeUtc(file).Ticks} {File.ReadAllText(file)}"),
        ];
    }

    [Fact]
    public async Task Unmanaged_node_reports_the_files_with_which_it_could_not_start_again()
    {
        await using var cluster = new ManagedCluster("api: { tcp: \"{api}\" }\n", isManaged: false);
        await cluster.Daemons.StartAllAsync();

        File.SetUnixFileMode(cluster.GetPath(2, "cluster.key"), UnixFileMode.UserRead | UnixFileMode.OtherRead);
        Directory.Delete(cluster.GetPath(3, "tls"), recursive: true);

        await cluster.WaitForAsync(1, "problem list", "The daemon of n2 could not start or rejoin with its key file");
        await cluster.WaitForAsync(1, "problem list", "The daemon of n3 could not start again");
    }

    [RootFact("unshare")]
    public async Task Full_disk_on_one_node_refuses_the_change_until_there_is_room()
    {
        const string MountAndRun = """
            cd "$1" && mkdir -m 700 "$2" && mount -t tmpfs -o size=256k,mode=700 tmpfs "$1" && cp -a . "$1" &&
            mount -t tmpfs -o size=256k,mode=700 tmpfs "$2" && shift 2 && exec "$@"
            """;
        await using var cluster = new ManagedCluster();
        string[] disks = [cluster.GetPath(3, ""), cluster.GetBundleDirectory(3)];
        cluster.Daemons.Start(1);
        cluster.Daemons.Start(2);
        cluster.Daemons.StartThrough(3, ["unshare", "--mount", "--propagation", "private", "sh", "-c", MountAndRun, "sh", .. disks]);
        await cluster.Daemons.WaitForQuorateViewAsync();
        var root = $"/proc/{cluster.Daemons.Daemon(3).ProcessId}/root";
        var apply = cluster.PrepareApply("# one\n");

        foreach (var filler in disks.Select(disk => $"{root}{disk}/filler"))
        {
            await Assert.ThrowsAsync<IOException>(() => File.AppendAllBytesAsync(filler, new byte[512 * 1024]));
            await cluster.RunAsync(1, apply, 65, "nothing was changed", "n3");
            Assert.All(ReadFiles(), file => Assert.Equal(cluster.Original, file));
            File.Delete(filler);
        }

        await cluster.RunAsync(1, apply, 0, "n3: installed version 1");
        Assert.All(ReadFiles(), file => Assert.Equal(cluster.Original + "# one\n", ManagedCluster.RemoveStamp(file)));

        IEnumerable<string> ReadFiles() => ManagedCluster.Nodes.Select(node => File.ReadAllText(root + cluster.GetPath(node)));
    }
}
