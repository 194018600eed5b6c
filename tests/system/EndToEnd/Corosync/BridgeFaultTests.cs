using System.Globalization;
using Xunit;
using Xunit.Abstractions;
using static Membership.EndToEnd.Corosync.CorosyncCluster;

namespace Membership.EndToEnd.Corosync;

/// <summary>The bridge with clients that misbehave, without its daemon, and beside corosync.</summary>
[Trait("Depth", "system")]
public sealed class BridgeFaultTests(ITestOutputHelper output) : IAsyncLifetime, IDisposable
{
    private readonly CorosyncCluster _cluster = new(1, output.WriteLine);

    public Task InitializeAsync() => _cluster.StartAsync();

    public Task DisposeAsync() => Task.CompletedTask;

    public void Dispose() => _cluster.Dispose();

    [LabFact]
    public async Task Clients_that_are_killed_in_a_call_leave_nothing_behind()
    {
        await _cluster.RunAsync("n1", """
            for delay in $(seq 0.002 0.003 0.2); do
                timeout --foreground --signal KILL $delay client churn shop || test $? = 137
            done
            """);

        await _cluster.WaitAsync("n1", "groups=$(mbr group list); [[ $groups != *corosync/* ]]");
        await _cluster.RunAsync("n1", "client cpg rejoin");
        await _cluster.WaitAsync("n1", "! find /dev/shm -type f | grep /qb-");
    }

    [LabFact]
    public async Task Client_that_never_reads_is_disconnected_and_costs_bounded_memory()
    {
        await _cluster.SpawnAsync("n1", "stalled", "client never-read shop");
        await _cluster.WaitForLineAsync("n1", "stalled", "joined");
        var (lines, peak) = (_cluster.ReadOutput("n1", Server).Count, await ReadPeakMebibytesAsync());

        await _cluster.RunAsync("n1", "client flood shop");   // Sends and receives 256 MiB.

        Assert.Contains("64 MiB", Assert.Single(_cluster.ReadOutput("n1", Server).Skip(lines)), StringComparison.Ordinal);
        Assert.InRange(await ReadPeakMebibytesAsync() - peak, 0, 192);
        await _cluster.SignalAsync("n1", "stalled", "CONT");
        await _cluster.WaitForLineAsync("n1", "stalled", "CS_ERR_LIBRARY");
    }

    [LabFact]
    public async Task Burst_arrives_in_order_through_a_second_mapping_that_ends_with_the_client()
    {
        const string CountMappings = $"$(grep -c -- -event-cpg-header /proc/$(cat /run/{Server}.pid)/maps)";
        await _cluster.SpawnAsync("n1", "burst", "client burst shop");

        await _cluster.WaitForLineAsync("n1", "burst", "20000 messages in order");
        await _cluster.RunAsync("n1", $"test {CountMappings} = 2");

        await _cluster.SignalAsync("n1", "burst", "KILL");
        await _cluster.WaitAsync("n1", $"test {CountMappings} = 0");
    }

    [LabFact]
    public async Task Reload_fails_and_is_a_problem_until_the_cluster_has_the_change_to_corosync_conf()
    {
        await _cluster.RunAsync("n1", """
            corosync-cfgtool -R
            corosync-cmapctl -g nodelist.node.0.quorum_votes | grep -F '(u32) = 1'
            sed -i 's/^nodeid: 1$/&\nquorum_votes: 2/; s/^totem {$/&\nconfig_version: 5/' /etc/corosync/corosync.conf
            """);

        Assert.Contains("NOT_SUPPORTED", await _cluster.RunAsync("n1", "! corosync-cfgtool -R 2>&1"), StringComparison.Ordinal);
        await _cluster.WaitAsync("n1", "(mbr status --json || true) | grep 'changes the votes of n1'");

        await _cluster.RunAsync("n1", "sed -i 's/id: 1,/& votes: 2,/' /etc/membership/membership.yaml; corosync-cfgtool -R");
        await _cluster.WaitAsync("n1", "problems=$(mbr problem list --json); [[ $problems != *corosync-conf-ignored* ]]");
        await _cluster.RunAsync("n1", "corosync-cmapctl -g totem.config_version | grep -F '(u64) = 5'");
    }

    [LabFact]
    public async Task Lost_daemon_breaks_the_connections_and_ends_the_bridge()
    {
        await JoinAsync();

        await _cluster.RunAsync("n1", "pkill -KILL --exact membershipd");

        Assert.Equal("69", await _cluster.WaitForExitAsync("n1", Server));
        await _cluster.WaitForLineAsync("n1", "member", "CS_ERR_LIBRARY");
    }

    [LabFact]
    public async Task Next_bridge_removes_the_shared_memory_of_a_killed_one()
    {
        await JoinAsync();
        await _cluster.SignalAsync("n1", "member", "STOP");   // Otherwise the client cleans up.
        await _cluster.SignalAsync("n1", Server, "KILL");
        await _cluster.WaitForExitAsync("n1", Server);
        await _cluster.WaitAsync("n1", $"! {IsDaemonRunning}");
        await _cluster.RunAsync("n1", "ls -d /dev/shm/qb-*");

        await _cluster.StartServerAsync("n1");

        await _cluster.WaitAsync("n1", "client cpg");
        await _cluster.WaitAsync("n1", "! ls /dev/shm | grep ^qb-");
    }

    [LabFact]
    public async Task Daemon_that_starts_without_its_bridge_waits_until_the_mark_is_deleted()
    {
        Assert.Equal("0", await _cluster.StopServerAsync("n1"));
        await _cluster.RunAsync("n1", $"if {IsDaemonRunning}; then exit 1; fi; systemctl start membershipd");

        await _cluster.WaitAsync("n1", $"{ManualHosts.Log} | grep 'joins the cluster only with membership-corosync'");
        Assert.Contains("systemctl start corosync", await _cluster.RunAsync("n1", "! mbr status 2>&1"), StringComparison.Ordinal);

        await _cluster.RunAsync("n1", "rm /var/lib/membership/corosync-bridge");
        await _cluster.WaitAsync("n1", "mbr quorum status");
    }

    [LabFact]
    public async Task Independent_bridge_leaves_the_daemon_running()
    {
        await _cluster.StopServerAsync("n1");
        await _cluster.RunAsync("n1", "rm /var/lib/membership/corosync-bridge; systemctl start membershipd");
        await _cluster.SpawnAsync("n1", Server, "membership-corosync --independent");
        await _cluster.WaitAsync("n1", "corosync-quorumtool -s");

        Assert.Equal("0", await _cluster.StopServerAsync("n1"));

        await _cluster.RunAsync("n1", "mbr quorum status; test ! -e /var/lib/membership/corosync-bridge");
    }

    [LabFact]
    public async Task Bridge_and_corosync_refuse_to_start_beside_each_other()
    {
        await AssertRefusedAsync("membership-corosync", 75, "corosync");
        Assert.Contains("already running", await _cluster.RunAsync("n1", "! corosync -f 2>&1"), StringComparison.Ordinal);
        await _cluster.RunAsync("n1", "client cpg; systemctl stop membershipd");
        await _cluster.WaitForExitAsync("n1", Server);

        await _cluster.SpawnAsync("n1", "real", "corosync -f");
        await _cluster.WaitAsync("n1", "corosync-quorumtool -s");
        await AssertRefusedAsync("membership-corosync", 75, "corosync");
        await _cluster.RunAsync("n1", "client cpg");
    }

    [LabFact]
    public Task Bridge_needs_root() => AssertRefusedAsync("runuser -u nobody -- /usr/local/sbin/membership-corosync", 77, "root");

    private async Task AssertRefusedAsync(string command, int code, string reason) =>
        Assert.Matches($@"\A.*{reason}.*\nexit {code}\n\z", await _cluster.RunAsync("n1", $"{command} 2>&1 || echo \"exit $?\""));

    private async Task JoinAsync()
    {
        await _cluster.SpawnAsync("n1", "member", "client watch-cpg shop");
        await _cluster.WaitForLineAsync("n1", "member", "from 1/self");
    }

    private async Task<int> ReadPeakMebibytesAsync() => int.Parse(
        await _cluster.RunAsync("n1", $"grep VmHWM /proc/$(cat /run/{Server}.pid)/status | tr -dc 0-9"),
        CultureInfo.InvariantCulture) / 1024;
}
