using System.Globalization;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>
/// Runs the guides for migrating from other products from start to finish, and tests the migrated pair under host and network failures.
/// </summary>
public sealed partial class MovingTests(ITestOutputHelper output)
{
    private const string VirtualIp = "10.0.0.100";
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    /// <summary>An init script in the style of the old heartbeat tutorials. It logs each start and stop of its service.</summary>
    private const string InitScript = """
        #!/bin/sh
        name=$(basename "$0")
        now() { cut -d' ' -f1 /proc/uptime; }
        case "$1" in
            start) setsid sleep 10000 >/dev/null 2>&1 </dev/null & echo $! >/run/$name.pid; echo "start $(now)" >>/var/lib/$name.runs ;;
            stop) [ -e /run/$name.pid ] || exit 0; kill "$(cat /run/$name.pid)"; rm /run/$name.pid
                echo "stop $(now)" >>/var/lib/$name.runs ;;
            status) if [ -e /run/$name.pid ]; then echo "$name is running"; else echo "$name is stopped"; fi ;;
        esac

        """;

    /// <summary>A script that starts a witness on a third host and distributes the certificates to both nodes.</summary>
    private const string WitnessSetupScript = """
        mkdir -p /etc/membership; cd /etc/membership
        mbr ca init --dir . && mbr ca issue witness --node --san 10.0.0.3 --dir .
        printf 'listen: "10.0.0.3:5403"\ntls: { ca: ca.pem, certificate: witness.pem, key: witness.key }\nclusters: any\n' >witness.yaml
        for node in node1 node2; do
            mbr ca issue $node --san membership://linux-ha/node/$node --dir .
            for end in pem key; do scp -p $node.$end $node:/etc/membership/node.$end; done
            scp -p ca.pem $node:/etc/membership/
        done
        systemctl enable --now membership-witness
        """;

    private const string WitnessQuorumConfiguration =
        "quorum: { mode: majority, witness: { address: \"10.0.0.3:5403\", algorithm: ffsplit, ca_file: ca.pem, certificate_file: "
        + "node.pem, key_file: node.key, timeout: 1s } }";

    [LabFact]
    [Trait("Depth", "system")]
    public async Task Classic_heartbeat_pair_migrates_as_documented_and_survives_host_and_link_failures()
    {
        using var pair = new ManualHosts(["clustnode1", "clustnode2"], output.WriteLine);
        foreach (var machine in (string[])["clustnode1", "clustnode2"])
        {
            pair.Lab.WriteFile(machine, "/etc/init.d/httpd", InitScript);
            pair.Lab.WriteFile(machine, "/etc/ha.d/authkeys", "auth 1\n1 crc\n", isSecret: true);
        }

        var blocks = ManualHosts.ReadCodeBlocks("migration/from-heartbeat.md");
        foreach (var block in blocks.Where(static block => block.Section != RollbackSection))
            await pair.RunBlockAsync(
                block with
                {
                    Text = block.Text.Replace("keepalive 2", "keepalive 200ms", StringComparison.Ordinal)
                        .Replace("deadtime 10", "deadtime 1", StringComparison.Ordinal)
                        .Replace("initdead 60", "initdead 3", StringComparison.Ordinal),
                });
        await WaitForSoleOwnerAsync(pair, "clustnode1", "clustnode2");
        await pair.AssertManagedAsync("clustnode1", "clustnode2");

        PowerOff(pair, "clustnode1", "httpd");
        await WaitForSoleOwnerAsync(pair, "clustnode2", "clustnode1");
        pair.Lab.PowerOn("clustnode1");
        await WaitForSoleOwnerAsync(pair, "clustnode1", "clustnode2");   // auto_failback on
        PowerOff(pair, "clustnode1", "httpd");
        PowerOff(pair, "clustnode2", "httpd");
        pair.Lab.PowerOn("clustnode2");                 // A node that boots alone waits for initdead, then starts the service.
        await WaitForSoleOwnerAsync(pair, "clustnode2", "clustnode1");
        pair.Lab.PowerOn("clustnode1");
        await WaitForSoleOwnerAsync(pair, "clustnode1", "clustnode2");
        AssertSingleOwner(pair, "httpd", "clustnode1", "clustnode2");

        pair.Lab.SilencePath("clustnode1", "clustnode2");
        await Eventually.HoldsAsync("both nodes run the service", WaitTimeout, () =>
            IsRunning(pair, "httpd", "clustnode1") && IsRunning(pair, "httpd", "clustnode2"));
        Assert.Contains("may run it too", await pair.RunAsync("clustnode1", "mbr why httpd"), StringComparison.Ordinal);
        pair.Lab.Heal();
        await WaitForSoleOwnerAsync(pair, "clustnode1", "clustnode2");

        await pair.RunBlockAsync(blocks.First(static block => block.Section == RollbackSection));
        Assert.False(IsRunning(pair, "httpd", "clustnode1") || IsRunning(pair, "httpd", "clustnode2"));
        Assert.Equal(13, blocks.Count(static block => block.File is null));
    }

    [LabFact]
    [Trait("Depth", "system")]
    public Task Migrated_pair_with_a_witness_never_runs_a_service_twice_during_failures() => Task.WhenAll(
        Task.Run(() => TestFailuresWithWitnessAsync(new ResourceGroup("node1", VirtualIp, "httpd"))),
        Task.Run(() =>
            TestFailuresWithWitnessAsync(
                new ResourceGroup("node1", VirtualIp, "orders"), new ResourceGroup("node2", "10.0.0.101", "ldap", "cyrus"))));

    private async Task TestFailuresWithWitnessAsync(params ResourceGroup[] groups)
    {
        using var pair = new ManualHosts(["node1", "node2", "witness"], output.WriteLine);
        foreach (var machine in (string[])["node1", "node2"])
        {
            foreach (var service in groups.SelectMany(static group => group.Services))
                pair.Lab.WriteFile(machine, $"/etc/init.d/{service}", InitScript);
            pair.Lab.WriteFile(machine, "/etc/ha.d/authkeys", "auth 1\n1 crc\n", isSecret: true);
            pair.Lab.WriteFile(
                machine, "/etc/ha.d/ha.cf",
                "keepalive 200ms\ndeadtime 1\nucast eth0 10.0.0.1\nucast eth0 10.0.0.2\nnode node1 node2\nauto_failback on\n");
            pair.Lab.WriteFile(
                machine, "/etc/ha.d/haresources",
                string.Concat(
                    groups.Select(static group => $"{group.PreferredNode} {group.Address} {string.Join(' ', group.Services)}\n")));
        }

        await pair.RunAsync(
            "node1",
            $"mkdir -p /etc/membership; mbr config import /etc/ha.d --out /etc/membership; "
            + $"sed -i 's|^quorum:.*|{WitnessQuorumConfiguration}|; s/, split: serve-both//' /etc/membership/membership.yaml");
        await pair.RunAsync("node2", "mkdir -p /etc/membership");
        await pair.RunAsync("node1", "scp -p /etc/membership/membership.yaml /etc/membership/linux-ha.key node2:/etc/membership/");
        await pair.RunAsync("witness", WitnessSetupScript);
        foreach (var machine in (string[])["node1", "node2"])
            await pair.RunAsync(
                machine,
                "systemctl enable --now membershipd; ln -s $(command -v mbr) /usr/local/sbin/hb_standby; "
                + "ln -s $(command -v mbr) /usr/local/sbin/hb_takeover");
        bool IsAt(ResourceGroup group, string owner) =>
            group.Services.All(service => RunsOnlyOn(pair, service, owner, Other(owner))) && pair.Lab.HasAddress(owner, group.Address)
            && !pair.Lab.HasAddress(Other(owner), group.Address);
        bool AllOnPreferredNode() => groups.All(group => IsAt(group, group.PreferredNode));
        bool AllOn(string owner) => groups.All(group => IsAt(group, owner));
        await Eventually.HoldsAsync("each group on its preferred node", WaitTimeout, AllOnPreferredNode);

        await pair.RunAsync("node1", "hb_standby local");
        await Eventually.HoldsAsync("all on node2", WaitTimeout, () => AllOn("node2"));
        await pair.RunAsync("node1", "hb_takeover local");
        await Eventually.HoldsAsync("each group back on its preferred node", WaitTimeout, AllOnPreferredNode);
        PowerOff(pair, "node1", [.. groups.SelectMany(static group => group.Services)]);
        await Eventually.HoldsAsync("all groups on the surviving node", WaitTimeout, () => AllOn("node2"));
        pair.Lab.PowerOn("node1");
        await Eventually.HoldsAsync("each group on its preferred node after the repair", WaitTimeout, AllOnPreferredNode);
        pair.Lab.SilencePath("node1", "node2");
        await Eventually.HoldsAsync("all groups in one partition", WaitTimeout, () => AllOn("node1") || AllOn("node2"));
        pair.Lab.Heal();
        await Eventually.HoldsAsync("each group on its preferred node after the partition healed", WaitTimeout, AllOnPreferredNode);

        foreach (var service in groups.SelectMany(static group => group.Services)) AssertSingleOwner(pair, service, "node1", "node2");

        static string Other(string machine) => machine == "node1" ? "node2" : "node1";
    }

    private static Task WaitForSoleOwnerAsync(ManualHosts pair, string owner, string other) =>
        Eventually.HoldsAsync($"only {owner} runs the service", WaitTimeout, () =>
            pair.Lab.HasAddress(owner, VirtualIp) && !pair.Lab.HasAddress(other, VirtualIp) && RunsOnlyOn(pair, "httpd", owner, other));

    private static bool RunsOnlyOn(ManualHosts pair, string service, string owner, string other) =>
        IsRunning(pair, service, owner) && !IsRunning(pair, service, other);

    private static bool IsRunning(ManualHosts pair, string service, string machine) =>
        pair.Lab.ReadLines(machine, $"/run/{service}.pid").Length > 0;

    /// <summary>Simulates a power loss, and logs the stop of each running service, which the init script can no longer do.</summary>
    private static void PowerOff(ManualHosts pair, string machine, params string[] services)
    {
        var now = File.ReadAllText("/proc/uptime").Split(' ')[0];
        string[] ran = [.. services.Where(service => IsRunning(pair, service, machine))];
        pair.Lab.PowerOff(machine);
        foreach (var service in ran) pair.Lab.Rescue(machine, $"echo stop {now} >>/var/lib/{service}.runs");
    }

    /// <summary>Asserts from the start and stop logs that a service never ran on two hosts at once.</summary>
    private static void AssertSingleOwner(ManualHosts pair, string service, params string[] machines)
    {
        var runs = machines.SelectMany(machine => pair.Lab.ReadLines(machine, $"/var/lib/{service}.runs").Chunk(2).Select(run => (
            Machine: machine, From: At(run[0]), To: run.Length > 1 ? At(run[1]) : double.MaxValue)))
            .OrderBy(static run => run.From)
            .ToList();
        Assert.True(runs.Count > 2, $"{service} has too few logged runs");
        Assert.All(
            runs.Zip(runs.Skip(1)), pair => Assert.True(pair.First.To <= pair.Second.From, $"{service}: {pair.First} and {pair.Second}"));

        static double At(string line) => double.Parse(line.Split(' ')[1], CultureInfo.InvariantCulture);
    }

    /// <summary>A resource group, which is one line of heartbeat's haresources file.</summary>
    private sealed record ResourceGroup(string PreferredNode, string Address, params string[] Services);
}
