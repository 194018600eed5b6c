using System.Text;
using Membership.Configuration;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests the keys of <c>type: mount</c>.</summary>
public sealed class MountConfigurationTests
{
    private const string Header = """
        cluster: files
        key_file: k
        nodes: [{ name: n1, id: 1, links: ["10.0.0.1:5405"] }, { name: n2, id: 2, links: ["10.0.0.2:5405"] }]
        resources:

        """;

    [Theory]
    [InlineData("device: /dev/vg/data, at: /srv//data/", """{"device":"/dev/vg/data","at":"/srv/data",""")]
    [InlineData(
        "device: 'UUID=\"1a-2b\"', at: /home, fstype: xfs, options: [noatime, 'nodev,nosuid'], fsck: never",
        """{"device":"UUID=1a-2b","at":"/home","fstype":"xfs","options":["noatime","nodev","nosuid"],"fsck":"never",""")]
    [InlineData(
        "device: LABEL=a b, at: /var/lib/mysql, fstype: auto, options: 'context=\"a:s0:c1,c2\",ro'",
        """{"device":"LABEL=a b","at":"/var/lib/mysql","options":["context=\"a:s0:c1,c2\"","ro"],""")]
    [InlineData("device: '[fd00::1]:/export', at: /srv", """{"device":"[fd00::1]:/export","at":"/srv",""")]
    [InlineData("device: /srv/www/, at: /var/www, fstype: none, options: bind", """{"device":"/srv/www","at":"/var/www","options":["bind"],""")]
    public void Keys_become_the_settings_of_an_exclusive_resource(string keys, string settings)
    {
        var result = Read(keys);

        Assert.Empty(result.Errors.Select(error => error.ToString()));
        var resource = Assert.Single(Assert.IsType<ClusterConfiguration>(result.Configuration).Resources);
        Assert.Equal(settings + "\"check_interval_ms\":10000,\"check_timeout_ms\":10000}", resource.Settings);
        Assert.True(resource.Exclusive);
    }

    [Theory]
    [InlineData("at: /srv", "device", "is missing")]
    [InlineData("device: /dev/sdb", "at", "is missing")]
    [InlineData("device: sdb1, at: /srv", "device", "must be the path of a block device")]
    [InlineData("device: UUID=, at: /srv", "device", "must be the path of a block device")]
    [InlineData("device: '-o:/x', at: /srv", "device", "must be the path of a block device")]
    [InlineData("device: //server/share, at: /srv", "device", "must be the path of a block device")]
    [InlineData("device: LABEL=a, at: /srv, options: [bind]", "device", "must be the absolute path of a directory")]
    [InlineData("device: /srv/a, at: /srv, options: [bind]", "device", "would hide")]
    [InlineData("device: /dev/sdb, at: srv", "at", "must be an absolute path")]
    [InlineData("device: /dev/sdb, at: /srv/..", "at", "must be an absolute path")]
    [InlineData("device: /dev/sdb, at: \"/srv\\n\"", "at", "must be an absolute path")]
    [InlineData("device: /dev/sdb, at: /", "at", "which the host or the cluster needs")]
    [InlineData("device: /dev/sdb, at: //usr/", "at", "which the host or the cluster needs")]
    [InlineData("device: /dev/sdb, at: /proc/1", "at", "which the host or the cluster needs")]
    [InlineData("device: /dev/sdb, at: /var/lib/membership", "at", "which the host or the cluster needs")]
    [InlineData("device: /dev/sdb, at: /srv, fstype: 'ext4,xfs'", "fstype", "one file system type")]
    [InlineData("device: /dev/sdb, at: /srv, fstype: nfs", "fstype", "host:/export")]
    [InlineData("device: /data, at: /srv, fstype: none", "fstype", "Add options: [bind]")]
    [InlineData("device: /data, at: /srv, fstype: xfs, options: [bind]", "fstype", "has the type of its source")]
    [InlineData("device: /dev/sdb, at: /srv, options: ['a,,b']", "options[0]", "must be a mount option")]
    [InlineData("device: /dev/sdb, at: /srv, options: [ro, remount]", "options[1]", "changes an existing mount")]
    [InlineData("device: /disk.img, at: /srv, options: [loop]", "options[0]", "cannot verify")]
    [InlineData("device: 'a:/b', at: /srv, options: ['hard,bg']", "options[0]", "in the background")]
    [InlineData("device: 'a:/b', at: /srv, fsck: always", "fsck", "only the file system of a block device")]
    [InlineData("device: /dev/sdb, at: /srv, fsck: force", "fsck", "auto, always or never")]
    [InlineData("device: /dev/sdb, at: /srv, copies: all", "copies", "set fstype to gfs2 or ocfs2")]
    [InlineData("device: LABEL=a, at: /srv, options: [ro, rw], copies: all", "copies", "set fstype to gfs2 or ocfs2")]
    [InlineData("device: /dev/sdb, at: /srv, fstype: gfs2, copies: all", "copies", "needs the lock manager")]
    [InlineData("device: /dev/sdb, at: /srv, fstype: ocfs2, fsck: always, copies: all", "fsck", "while other nodes have it mounted")]
    [InlineData("device: /dev/sdb, at: /srv, options: [ro], fsck: always, copies: all", "fsck", "would write to the device")]
    public void Invalid_setting_is_one_error_at_its_key(string keys, string key, string text)
    {
        var error = Assert.Single(Read(keys).Errors).ToString();

        Assert.Contains($"resources[0].{key}", error, StringComparison.Ordinal);
        Assert.Contains(text, error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("device: 'a:/b', at: /srv, copies: all")]
    [InlineData("device: /data, at: /srv, options: [bind], copies: all")]
    [InlineData("device: /dev/sdb, at: /srv, options: [ro], copies: all")]
    public void Mount_that_writes_to_no_disk_may_have_copies(string keys)
    {
        var result = Read(keys);

        Assert.Empty(result.Errors.Select(error => error.ToString()));
        Assert.DoesNotContain(result.Warnings, each => each.Path.StartsWith("resources[0]", StringComparison.Ordinal));
        // The keeper adds the option, because other settings would restart the mount and differ from those of an older node.
        Assert.DoesNotContain("norecovery", result.Configuration?.Resources[0].Settings, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("device: /dev//sdb", true)]
    [InlineData("device: /dev/sdc", false)]
    public void Two_resources_must_not_mount_one_block_device(string second, bool isRefused)
    {
        var errors = Read($"device: /dev/sdb, at: /srv/a }}\n  - {{ name: other, type: mount, at: /srv/b, {second}").Errors;

        if (isRefused) Assert.Contains("which resource data mounts too", Assert.Single(errors).ToString(), StringComparison.Ordinal);
        else Assert.Empty(errors);
    }

    [Theory]
    [InlineData("/dev/sdb", false)]
    [InlineData("UUID=0a1b", true)]
    [InlineData("/dev/disk/by-id/wwn-0x1", true)]
    public void Device_name_may_repeat_on_separate_nodes_only_if_it_can_mean_different_disks(string device, bool isRefused)
    {
        var keys = $"device: {device}, at: /srv/a, only:";
        var errors = Read($"{keys} [n1] }}\n  - {{ name: other, type: mount, {keys} [n2]").Errors;

        Assert.Equal(isRefused, errors.Any(static error => error.ToString().Contains("data mounts too", StringComparison.Ordinal)));
        Assert.Equal(isRefused ? 1 : 0, errors.Count);
    }

    [Theory]
    [InlineData("gfs2", "lockproto=lock_dlm")]
    [InlineData("ocfs2", "cluster_stack=pcmk")]
    public void Cluster_file_system_with_copies_is_always_mounted_with_the_lock_manager(string type, string option)
    {
        var resources = Assert.IsType<ClusterConfiguration>(ReadWithLockManager($"fstype: {type}").Configuration).Resources;

        Assert.Contains($"\"options\":[\"{option}\"]", resources[0].Settings, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("fstype: gfs2, options: [lockproto=lock_nolock]")]
    [InlineData("fstype: ocfs2, options: [nocluster]")]
    [InlineData("fstype: ocfs2, options: [cluster_stack=o2cb]")]
    public void Option_that_bypasses_the_lock_manager_is_refused(string keys) =>
        Assert.Contains("bypasses the lock manager", Assert.Single(ReadWithLockManager(keys).Errors).ToString(), StringComparison.Ordinal);

    [Theory]
    [InlineData("fstype: gfs2", true)]
    [InlineData("fstype: ocfs2", true)]
    [InlineData("fstype: iso9660, options: [ro]", false)]
    public void Only_a_cluster_file_system_gives_up_the_grace(string keys, bool sharesLocks)
    {
        var configuration = Assert.IsType<ClusterConfiguration>(ReadWithLockManager(keys).Configuration);

        Assert.Equal(sharesLocks, configuration.Resources[0].SharesLocks);
        Assert.Equal(sharesLocks, configuration.CreateFencingPlan(new(1)).IsUrgentInPair);
    }

    [Theory]
    [InlineData("lan", true)]
    [InlineData("wan", false)]
    public void Lock_manager_under_short_timeouts_gets_a_warning(string timing, bool isWarned)
    {
        var file = $"timing: {timing}\n{Header}  - {{ name: dlm, type: ocf, agent: 'membership:dlm', copies: all }}\n";

        var warnings = ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes(file), null).Warnings;

        Assert.Equal(isWarned, warnings.Any(static warning => warning.ToString().Contains("get no grace", StringComparison.Ordinal)));
    }

    private static ConfigurationResult ReadWithLockManager(string keys) => Read(
        $"device: /dev/sdb, at: /srv, {keys}, copies: all, with_copy: dlm }}\n"
        + "  - { name: dlm, type: ocf, agent: 'membership:dlm', copies: all");

    private static ConfigurationResult Read(string keys) =>
        ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes($"{Header}  - {{ name: data, type: mount, {keys} }}\n"), null);
}
