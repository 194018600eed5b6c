using System.Net;
using Xunit;

namespace Membership.EndToEnd.Managed;

/// <summary>Settings that can destroy a file system, on every path by which they reach a cluster. No disk of these tests exists.</summary>
[Trait("Depth", "system")]
public sealed class DataHazardTests
{
    private const string Disk = "name: data, type: mount, device: /dev/membership-test-none, at: /srv/membership-test-none";
    private const string Unsafe = "resources:\n  - { " + Disk + ", exclusive: false }\n";
    private const string Refusal = "data is not exclusive";

    [Fact]
    public async Task New_hazard_is_refused_by_every_command()
    {
        await using var cluster = new ManagedCluster();
        await cluster.Daemons.StartAllAsync();

        await cluster.RunAsync(
            1, "resource add data mount device=/dev/membership-test-none at=/srv/none exclusive=false --force --yes", 65, Refusal);
        await cluster.RunAsync(2, cluster.PrepareApply(Unsafe), 65, Refusal);
        await cluster.RunAsync(1, cluster.PrepareApply($"resources: [{{ {Disk} }}]\n") + " --wait 0");
        await cluster.RunAsync(3, "resource set data exclusive=false --yes", 65, Refusal);
    }

    [Fact]
    public async Task Present_hazard_is_critical_and_does_not_block_other_changes()
    {
        await using var cluster = new ManagedCluster(Unsafe);
        await cluster.Daemons.StartAllAsync();

        await cluster.WaitForAsync(1, "problem list", Refusal);
        await cluster.RunAsync(1, "resource add app process command=[/usr/bin/sleep,infinity] --yes", 0, "app is running");
    }

    [Fact]
    public async Task Reload_refuses_the_hazards_that_only_the_host_shows_and_a_start_reports_them()
    {
        await using var cluster = new ManagedCluster(isManaged: false);
        var root = cluster.Daemons.Folder;
        await WriteProgramAsync(
            Path.Combine(root, "resource.d", "test", "db"),
            """[ "$1" = meta-data ] || exit 7; echo '<resource-agent><actions><action name="promote"/></actions></resource-agent>'""");
        await WriteProgramAsync(
            Path.Combine(root, "bin", "drbdadm"),
            $"""
            [ "$1" = dump-xml ] && echo '<config><resource name="r0"><option name="disk-flushes" value="no"/>
            <host name="{Dns.GetHostName()}"><volume><disk>/dev/membership-test-none</disk></volume></host></resource></config>'
            """);
        string[] launcher = ["/usr/bin/env", $"OCF_ROOT={root}", $"PATH={root}/bin:/usr/bin"];
        foreach (var node in ManagedCluster.Nodes) cluster.Daemons.StartThrough(node, launcher);
        await cluster.Daemons.WaitForQuorateViewAsync();
        (string Resources, string Refusal)[] cases =
        [
            (Unsafe, Refusal),
            ("resources: [{ name: mirror, type: drbd, resource: r0, copies: [n1, n2] }]\n", "DRBD does not flush"),
            ("resources: [{ name: db, type: ocf, agent: 'test:db', copies: all }]\n", "No copy is promoted"),
        ];

        foreach (var (resources, refusal) in cases)
        {
            cluster.Write(1, "membership.yaml", cluster.Original + resources);
            var (code, text) = await cluster.ExecuteAsync(1, "config reload");
            Assert.NotEqual(0, code);
            Assert.Contains(refusal, text, StringComparison.Ordinal);
        }

        cluster.Daemons.Kill(1);
        await cluster.Daemons.WaitForQuorateViewAsync();
        cluster.Daemons.StartThrough(1, launcher);
        await cluster.WaitForAsync(2, "problem list", "On n1, db runs copies of test:db");
    }

    private static async Task WriteProgramAsync(string path, string script)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(path) ?? "/");
        await File.WriteAllTextAsync(path, $"#!/bin/sh\n{script}\n");
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserExecute);
    }
}
