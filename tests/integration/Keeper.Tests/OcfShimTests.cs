using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

/// <summary>Tests the Pacemaker commands that the keeper provides to OCF agents.</summary>
[Trait("Depth", "daemons")]
public class OcfShimTests
{
    private static readonly Dictionary<string, string> None = [];

    private static readonly KeeperCommand.SetClusterState Cluster = new(
        "n1", IsQuorate: true,
        [
            new(1, "n1", IsMember: true, None, new Dictionary<string, string> { ["rack"] = "a" }),
            new(2, "n2", IsMember: true, new Dictionary<string, string> { ["pingd"] = "200" }, None),
            new(3, "n3", IsMember: false, None, None),
        ],
        [new("db@n1", "ocf", "test:Fake", "n1"), new("db@n2", "ocf", "test:Fake", "n2", IsRunning: true), new("ip", "ip")]);

    /// <summary>Each command with its exit code and its standard output, in which | separates lines.</summary>
    private static readonly (string Command, string Result)[] Calls =
    [
        ("pacemakerd -$", "0 Pacemaker 2.1.5"),
        ("crm_node -n", "0 n1"),
        ("crm_node -i", "0 1"),
        ("crm_node --quorum", "0 1"),
        ("crm_node -p", "0 n1 n2"),
        ("crm_node -l", "0 1 n1 member|2 n2 member|3 n3 lost"),
        ("attrd_updater -n pingd -Q", "105"),
        ("attrd_updater -n pingd -B '1 0' -d 5s -S status", "0"),
        ("attrd_updater --query --name=pingd", "0 name=\"pingd\" host=\"n1\" value=\"1 0\""),
        ("attrd_updater -pQ -npingd -N n2", "0 name=\"pingd\" host=\"n2\" value=\"200\""),
        ("attrd_updater -n pingd -U 1 -N n2", "3"),
        ("attrd_updater -n pingd -U '$(reboot)'", "65"),
        ("attrd_updater -n pingd -U \"$(printf %257s)\"", "65"),
        ("crm_attribute -l reboot -n pingd -G", "0 scope=status  name=pingd value=1 0"),
        ("crm_attribute -l reboot -n pingd -D", "0"),
        ("crm_attribute -t status -n pingd -q", "105"),
        ("crm_attribute -t status -n pingd -q -d none", "0 none"),
        ("crm_attribute -t nodes -N n1 -n rack -G -q", "0 a"),
        ("crm_attribute -l forever -n rack -v b", "3"),
        ("crm_attribute --type crm_config --name info -v b", "3"),
        ("crm_attribute -t nodes -z -n cpu -v 2", "3"),
        ("\"$HA_SBIN_DIR/crm_master\" -l reboot -v -INFINITY", "0"),
        ("crm_attribute --promotion -G -q", "0 -INFINITY"),
        ("crm_attribute -p db -v 10", "0"),
        ("crm_attribute --promotion db --query --quiet", "0 10"),
        ("crm_attribute --promotion=other -G -q -d none", "0 none"),
        ("crm_attribute -p -V --wait=local --output-as text -G -q", "0 10"),
        ("crm_attribute -p -G --output-as=xml", "64"),
        ("crm_resource -r db --meta --get-parameter clone-max", "0 2"),
        ("crm_resource -r db --locate", "0 resource db is running on: n2"),
        ("crm_resource -r ip -W", "0 resource ip is NOT running"),
        ("cibadmin -Q", "0 <cib validate-with=\"none\"/>"),
        ("cibadmin -Q --xpath //node", "64"),
        ("crm_mon -1X | grep -c '<node name=\"n3\" .* online=\"false\"'", "0 1"),
        ("crm_mon -1 --output-as=xml | grep -c '<resource id=\"db\" .* role=\"Started\" active=\"true\" orphaned=\"false\"'", "0 1"),
    ];

    [Fact]
    public async Task Commands_answer_from_the_state_of_the_cluster()
    {
        await using var ocf = await OcfHarness.StartAsync();
        await ocf.SendAsync(Cluster);
        ocf.Override(
            "start", string.Concat(Calls.Select(static call => $"out=$({call.Command}); echo \"$? $out\" | paste -sd'|' >>results\n")));

        await ocf.RunResourceAsync("""{"copy":{"index":0,"count":2}}""", name: "db@n1");

        var results = ocf.Read("results").Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal(Calls, Calls.Select(static call => call.Command).Zip(results));
        await ocf.Daemon.WaitForEventAsync<KeeperEvent.TransientAttributes>(static each => each.Values.ContainsKey("master-db"));
    }

    [Fact]
    public async Task Unknown_option_exits_with_64_and_is_reported_while_the_resource_is_held()
    {
        await using var ocf = await OcfHarness.StartAsync();
        ocf.Override("start", "crm_resource -z -g cpu; crm_node --remove n2; echo $? >code");

        await ocf.RunResourceAsync();

        Assert.Equal("64\n", ocf.Read("code"));
        var report = await ocf.Daemon.WaitForEventAsync<KeeperEvent.ScanResult>();
        const string Text = "a command of agent test:Fake was refused: crm_node: option --remove is not supported";
        Assert.Equal([new ScanWarning("db", "agent-command-refused", Text, "")], report.Remarks);
        await ocf.StopResourceAsync();
        Assert.Empty((await ocf.Daemon.ScanAsync(1)).Remarks ?? []);
    }

    [Fact]
    [Trait("Depth", "system")]
    public async Task Attributes_are_limited_survive_a_keeper_restart_and_end_with_the_lease()
    {
        await using var ocf = await OcfHarness.StartAsync();
        await ocf.SendAsync(Cluster);
        ocf.Override("start", """
            for i in $(seq 65); do attrd_updater -n "a$i" -U old || echo "$i" >refused; done
            (await go; : >calling; attrd_updater -n a1 -U new; crm_node -p >members.new; mv members.new members) &
            """);
        ocf.Override("stop", "attrd_updater -n a2 -U late; echo $? >code");
        await ocf.RunResourceAsync();

        await ocf.RestartKeeperAsync(() =>
        {
            ocf.Write("go");
            return ocf.WaitForFileAsync("calling");
        });

        var restored = await ocf.Daemon.WaitForEventAsync<KeeperEvent.TransientAttributes>(static each => each.Values["a1"] == "new");
        await ocf.WaitForFileAsync("members");
        Assert.Equal((64, "65\n", "n1 n2\n"), (restored.Values.Count, ocf.Read("refused"), ocf.Read("members")));

        ocf.Keeper.Lease.WriteDeadline(0);
        await ocf.Daemon.WaitForStoppedAsync(1);

        var reports = ocf.Daemon.Events.OfType<KeeperEvent.TransientAttributes>().ToList();
        Assert.Equal("0\n", ocf.Read("code"));
        Assert.Empty(reports[^1].Values);
        Assert.DoesNotContain("late", reports.SelectMany(static each => each.Values.Values));
    }

    [Fact]
    [Trait("Depth", "system")]
    public async Task Attribute_that_a_scan_sets_is_dropped()
    {
        await using var ocf = await OcfHarness.StartAsync();
        ocf.Override("probe", "crm_master -v 1000 || exit 1; crm_master -G && exit 1");

        var scan = await ocf.Daemon.ScanAsync(1, new KeeperCommand.AddScanTarget("db", "ocf", OcfHarness.CreateSettings()));

        Assert.Equal(["db"], scan.Inactive);
    }

    [Fact]
    [Trait("Depth", "system")]
    public async Task Agent_that_bans_its_resource_makes_it_fail()
    {
        await using var ocf = await OcfHarness.StartAsync();
        await ocf.RunResourceAsync("""{"check_interval_ms":100}""");

        ocf.Override("monitor", "crm_resource -B -r db -N n1");

        await ocf.WaitForTroubleAsync(Trouble.Stopping);
        Assert.Equal("agent test:Fake reported a failure with crm_resource --ban", (await ocf.StopResourceAsync()).Reason);
    }
}
