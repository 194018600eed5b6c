using System.Net;
using Membership.Import;
using Membership.Settings;

namespace Membership.Cli.Tests;

/// <summary>Tests the import of virtual routers from keepalived.conf and from the supported ucarp file formats and command lines.</summary>
public sealed class RouterImportTests : IDisposable
{
    private const string KeepalivedConf = """
        ! Configuration File for keepalived
        global_defs { router_id lb1 }
        vrrp_script chk_haproxy {
            script "killall -0 haproxy"   # cheaper than pidof
            interval 2
        }
        vrrp_instance VI_1 {
            state MASTER
            interface eth0
            virtual_router_id 51
            priority 150 the higher one
            advert_int 1
            authentication {
                auth_type PASS
                auth_pass geheim
            }
            unicast_src_ip 10.0.0.1
            unicast_peer { 10.0.0.2 }
            virtual_ipaddress
            {
                10.0.0.100/24 dev eth1 label eth1:1
                10.0.0.101
            }
            track_script { chk_haproxy }
            notify_master "/etc/keepalived/notify.sh master"
            notify_backup "/etc/keepalived/notify.sh backup"
        }

        """;

    private static readonly LocalHostFacts Host = new(
        "lb1", [new LocalAddress("eth0", IPAddress.Parse("10.0.0.1"))], static file => file == "/usr/bin/killall")
    {
        ReadText = static file => file == "/etc/ends.sh" ? "#!/bin/sh\n# systemctl stop keepalived\nsystemctl restart keepalived\n" : null,
    };

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    private async Task<string> WriteFile(string name, string text)
    {
        await System.IO.File.WriteAllTextAsync(_scratch[name], text);
        return _scratch[name];
    }

    private static Task<MbrRun> Run(params string[] arguments) => MbrRun.RunWithSetupAsync(
        new MbrSetup(new FakeConnector())
        {
            Time = TimeProvider.System,
            Host = Host,
        },
        ["config", .. arguments]);

    private async Task<string> Import(params string[] arguments)
    {
        var run = await Run(["import", "--nodes", "lb1=10.0.0.1,lb2=10.0.0.2", .. arguments]);
        Assert.True(run.ExitCode == 0, run.Error);
        Assert.DoesNotContain("geheim", run.Output + run.Error, StringComparison.Ordinal);
        return run.Output;
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Keepalived_instance_imports_as_valid_virtual_IPs_with_a_required_probe_and_a_hook()
    {
        await Import(await WriteFile("keepalived.conf", KeepalivedConf), "--out", _scratch.Folder);
        var check = await Run("check", _scratch["membership.yaml"]);

        Assert.True(check.ExitCode == 0, check.Output + check.Error);
        var text = await System.IO.File.ReadAllTextAsync(_scratch["membership.yaml"]);
        Assert.Contains(
            "timing: { token: 2605ms }\nquorum: { mode: two-node, wait_for_all: false, start_wait: 3414ms }\n", text,
            StringComparison.Ordinal);
        Assert.Contains("""
              - { name: "VI_1", type: ip, address: "10.0.0.100/24", interface: "eth1", label: "eth1:1", prefer: ["lb1"], failback: always, probes: [{ command: ["/usr/bin/killall", "-0", "haproxy"], every: 2s, timeout: 2s, fall: 1, rise: 1, required: true }, { command: ["/bin/grep", "-q", "1", "/sys/class/net/eth1/carrier"], every: 1s, timeout: 5s, fall: 1, rise: 1, required: true }, { command: ["/bin/grep", "-q", "1", "/sys/class/net/eth0/carrier"], every: 1s, timeout: 5s, fall: 1, rise: 1, required: true }], split: serve-both }
            """, text, StringComparison.Ordinal);
        Assert.Contains("""
            , type: ip, address: "10.0.0.101/32", interface: "eth0", same_node_as: "VI_1", split: serve-both }
            """, text, StringComparison.Ordinal);
        Assert.Contains("""
            type: hook, started: ["/etc/keepalived/notify.sh", "master"], stopped: ["/etc/keepalived/notify.sh", "backup"], on_standby: true
            """, text, StringComparison.Ordinal);
    }

    // The higher priority selects the preferred node, but a single file does not contain the other node's priority.
    [Theory]
    [InlineData(
        "state MASTER", "state BACKUP", "label: \"eth1:1\", probes",
        "VI_1 (priority 150): no node is preferred, because the other node's priority is unknown. "
        + "Specify the other node's file too, or add prefer: [\"lb1\"], failback: always")]
    [InlineData("state MASTER", "state BACKUP\nnopreempt", "label: \"eth1:1\", probes", "add prefer: [\"lb1\"], failback: never")]
    [InlineData(
        "state MASTER", "state MASTER\nnopreempt\npreempt_delay 300", "prefer: [\"lb1\"], failback: always",
        "VI_1 (priority 150): lb1 is preferred, because its file makes it start as master. "
        + "The higher priority normally wins, so specify the other node's file too")]
    [InlineData("advert_int 1", "advert_int 0.1", "token: 260ms", "as before")]
    public async Task Import_of_a_single_file_reports_its_assumptions(string replaced, string replacement, string expected, string note)
    {
        var text = await Import(
            await WriteFile("keepalived.conf", KeepalivedConf.Replace(replaced, replacement, StringComparison.Ordinal)));

        Assert.Contains(expected, text, StringComparison.Ordinal);
        Assert.Contains(note, text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(
        "authentication {\n}\nstate BACKUP\npriority 100", "authentication {\n}\nstate BACKUP\npriority 150",
        "[\"lb2\", \"lb1\"], failback: always")]
    [InlineData("state MASTER\npriority 100", "state BACKUP\npriority 150", "[\"lb2\", \"lb1\"], failback: always")]
    [InlineData("state MASTER\npriority 100", "state BACKUP\npriority 150\nnopreempt", "[\"lb1\", \"lb2\"], failback: never")]
    [InlineData("state BACKUP\npriority 100\nnopreempt", "state BACKUP\npriority 150\nnopreempt", "[\"lb2\", \"lb1\"], failback: never")]
    [InlineData("state BACKUP\npriority 150\nnopreempt", "state BACKUP\npriority 100", "[\"lb1\", \"lb2\"], failback: never")]
    [InlineData(
        "state MASTER\npriority 150\nnopreempt\npreempt_delay 60", "state BACKUP\npriority 100", "[\"lb1\", \"lb2\"], failback: always")]
    [InlineData(
        "state BACKUP\npriority 150\npreempt_delay 60", "state BACKUP\npriority 100\npreempt_delay 90",
        "[\"lb1\", \"lb2\"], failback: after 60s")]
    [InlineData("state BACKUP\npriority 150", "state MASTER\npriority 150", "[\"lb2\", \"lb1\"], failback: never")]
    [InlineData("state master\npriority 150", "state MASTER", "[\"lb2\", \"lb1\"], failback: always")]
    [InlineData("priority 255\nnopreempt", "priority 100", "[\"lb1\", \"lb2\"], failback: always")]
    [InlineData("state BACKUP\npriority 255\nnopreempt", "priority 100", "[\"lb1\", \"lb2\"], failback: always")]
    public async Task With_both_files_the_VRRP_priorities_determine_preference_and_failback(string first, string second, string expected)
    {
        var text = await Import(
            await WriteFile("a.conf", FormatVrrpInstance("V", 50, first)), await WriteFile("b.conf", FormatVrrpInstance("V", 50, second)));

        Assert.Contains($"prefer: {expected}", text, StringComparison.Ordinal);
        Assert.DoesNotContain("priority is unknown", text, StringComparison.Ordinal);
        Assert.DoesNotContain("# b.conf", text, StringComparison.Ordinal);   // Settings that appear in both files are reported only once.
    }

    // The order of the files does not matter if the content of one file identifies its node.
    [Theory]
    [InlineData("", "global_defs {\nrouter_id lb1\n}")]
    [InlineData("unicast_src_ip 10.0.0.2/24", "")]
    [InlineData("unicast_peer {\n10.0.0.1\n}", "")]
    public async Task File_is_matched_to_its_node_by_router_id_or_unicast_address(string extraLines, string otherExtraLines)
    {
        var text = await Import(
            await WriteFile("a.conf", FormatVrrpInstance("V", 50, $"priority 150\n{extraLines}")),
            await WriteFile("b.conf", FormatVrrpInstance("V", 50, "priority 100") + otherExtraLines));

        Assert.Contains("prefer: [\"lb2\", \"lb1\"]", text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Interface_is_omitted_if_the_nodes_use_different_interface_names()
    {
        var text = await Import(
            await WriteFile("a.conf", FormatVrrpInstance("V", 50)),
            await WriteFile("b.conf", FormatVrrpInstance("V", 50).Replace("eth0", "ens3", StringComparison.Ordinal)));

        Assert.Contains("address: \"10.0.0.50/32\", prefer", text, StringComparison.Ordinal);
        Assert.Contains("10.0.0.50: the nodes use different interfaces (eth0 and ens3)", text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Both_files_determine_the_preferred_node_and_a_sync_group_is_colocated()
    {
        const string Group = "vrrp_sync_group G { group { VI_1 VI_2 } }\n";
        var second = KeepalivedConf.Replace("VI_1", "VI_2", StringComparison.Ordinal)
            .Replace("51", "52", StringComparison.Ordinal)
            .Replace("10.0.0.10", "10.0.0.20", StringComparison.Ordinal);
        var mine = await WriteFile("mine.conf", Group + KeepalivedConf + second);
        var other = await WriteFile(
            "other.conf",
            (Group + KeepalivedConf + second)
                .Replace("priority 150", "priority 200", StringComparison.Ordinal)
                .Replace("unicast_src_ip 10.0.0.1", "unicast_src_ip 10.0.0.2", StringComparison.Ordinal));

        var text = await Import(mine, other);

        Assert.Contains("prefer: [\"lb2\", \"lb1\"]", text, StringComparison.Ordinal);
        Assert.Matches("name: \"VI_2\", type: ip, address: \"10.0.0.200/24\", interface: \"eth1\", .*same_node_as: \"VI_1", text);
    }

    private static string FormatVrrpInstance(string name, int routerId, string extraLines = "") =>
        $"vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id {routerId}\nvirtual_ipaddress {{ 10.0.0.{routerId} }}\n"
        + $"{extraLines}\n}}\n";

    // One instance name is a prefix of another (V1, V10), and the file lists the instances in a different order than the group.
    [Fact]
    public async Task Sync_group_is_colocated_with_its_probes_and_hooks()
    {
        const string Group = "vrrp_sync_group G {\n group {\n V10\n V1\n V3\n }\n notify_master \"/etc/all.sh up\"\n smtp_alert\n}\n"
            + "vrrp_script chk { script /etc/chk.sh }\n";

        var text = await Import(
            await WriteFile(
                "keepalived.conf",
                Group + FormatVrrpInstance("V1", 101) + FormatVrrpInstance("V2", 102)
                + FormatVrrpInstance("V3", 103, "track_script { chk }") + FormatVrrpInstance("V10", 110)));

        Assert.Contains(
            "{ name: \"V10\", type: ip, address: \"10.0.0.110/32\", interface: \"eth0\", probes: [{ command: [\"/etc/chk.sh\"],", text,
            StringComparison.Ordinal);
        Assert.Contains(
            """{ name: "V1", type: ip, address: "10.0.0.101/32", interface: "eth0", same_node_as: "V10",""", text,
            StringComparison.Ordinal);
        Assert.Matches("""name: "V3", type: ip.*same_node_as: "V10",""", text);
        Assert.Contains(
            """{ name: "V3-notify", type: hook, started: ["/etc/all.sh", "up"], wait: false, same_node_as: "V10",""", text,
            StringComparison.Ordinal);
        Assert.Contains("{ name: \"V2\", type: ip, address: \"10.0.0.102/32\", interface: \"eth0\", split", text, StringComparison.Ordinal);
        Assert.Contains("smtp_alert: no email is sent until you add alerts", text, StringComparison.Ordinal);
    }

    private const string Scripts = """
        vrrp_script slow {
            script /etc/slow.sh
            timeout 20
            weight -20
            fall 3
        }
        vrrp_script ends { script "/etc/ends.sh" }
        vrrp_script asks { script "pidof keepalived" }
        vrrp_track_process web { process /usr/sbin/haproxy }

        """;

    [Theory]
    [InlineData(
        "notify_backup /etc/a.sh\nnotify_fault /etc/b.sh",
        "stopped: [\"/etc/a.sh\"], faulted: [\"/etc/b.sh\"], on_standby: true, wait: false")]
    [InlineData("notify_fault /etc/b.sh", "type: hook, faulted: [\"/etc/b.sh\"], wait: false")]
    [InlineData("notify_fault /etc/b.sh\nstate MASTER", "/sys/class/net/eth0/carrier")]
    [InlineData("notify_backup /etc/a.sh\nnotify_stop /etc/b.sh", "notify_stop /etc/b.sh: not imported; notify_backup also runs")]
    [InlineData("notify_stop /etc/a.sh", "stopped: [\"/etc/a.sh\"], wait: false")]
    [InlineData("notify_master \"killall -HUP named\"", "started: [\"/usr/bin/killall\", \"-HUP\", \"named\"]")]
    [InlineData("notify_master /etc/a.sh\nnotify_master /etc/b.sh", "started: [\"/etc/a.sh\"]")]
    [InlineData(
        "notify_master /etc/a.sh\nnotify_master /etc/b.sh",
        "notify_master /etc/b.sh: not imported; keepalived also ignores it, because an earlier line already defines notify_master")]
    [InlineData("notify_master /etc/", "notify_master /etc/: not imported, because the path is a directory, not a program")]
    [InlineData("notify_master '/etc/a.sh up'", "started: [\"/etc/a.sh\", \"up\"]")]
    [InlineData("notify_master \"/etc/a.sh up\" nobody", "started: [\"/etc/a.sh\", \"up\"], user: \"nobody\"")]
    [InlineData(
        "notify_master \"/etc/a.sh >/tmp/log\"",
        "started: [\"/bin/bash\", \"-c\", \"/etc/a.sh >/tmp/log\"]")]
    [InlineData(
        "notify_backup /etc/a.sh",
        "notify_backup /etc/a.sh: runs whenever the node releases the virtual IP, for any reason. On a standby it runs once for each boot")]
    [InlineData("notify /etc/a.sh", "faulted: [\"/etc/a.sh\", \"INSTANCE\", \"V\", \"FAULT\", \"100\"], on_standby: true")]
    [InlineData("notify_stop /etc/a.sh", "notify_stop /etc/a.sh: runs whenever the node releases the virtual IP, for any reason")]
    [InlineData(
        "notify_master /etc/ends.sh",
        "/etc/ends.sh, line 3 (systemctl restart keepalived): keepalived will no longer be running, so this command has no effect or gives "
        + "a wrong result. Remove it")]
    [InlineData(
        "track_script { ends }",
        "/etc/ends.sh, line 3 (systemctl restart keepalived): keepalived will no longer be running, so this command has no effect or gives "
        + "a wrong result. Make the script exit with code 1")]
    [InlineData("track_script { asks }", "pidof keepalived: keepalived will no longer be running")]
    [InlineData("track_script { slow weight 5 reverse }", """{ command: ["/bin/sh", "-c", "! \"$@\"", "sh", "/etc/slow.sh"]""")]
    [InlineData(
        "track_interface {\neth0\neth1 weight 10\n}", "\"/sys/class/net/eth1/carrier\"], every: 1s, timeout: 5s, fall: 1, rise: 1 }]")]
    [InlineData("track_process { web }", "[\"/usr/bin/pidof\", \"haproxy\"], every: 1s, timeout: 5s, fall: 1, rise: 1, required: true")]
    [InlineData("track_script { slow }", "timeout: 20s, fall: 3, rise: 1 }]")]
    [InlineData("virtual_ipaddress_excluded {\n10.0.0.50 label eth0:1\n}", "address: \"10.0.0.50/32\"")]
    [InlineData("virtual_ipaddress_excluded {\n10.0.0.60\n10.0.0.60 label eth0:1\n}", "interface: \"eth0\", label: \"eth0:1\"")]
    [InlineData("virtual_ipaddress_excluded {\n10.0.0.60 label vip\n}", "10.0.0.60: the label vip becomes INTERFACE:vip")]
    [InlineData("virtual_ipaddress_excluded {\nfd00::60 label eth0:1\n}", "fd00::60: the label eth0:1 is not imported")]
    [InlineData("priority 300", "priority 300: not a number from 1 to 255")]
    [InlineData("priority 150,", "priority 150,: not a number from 1 to 255, so priority 100 is used, as in keepalived")]
    [InlineData("virtual_ipaddress_excluded {\nfe80::1/64\n}", "address: \"fe80::1/64\", interface: \"eth0\"")]
    public async Task Each_line_of_a_VRRP_instance_is_imported_or_reported(string line, string expected) =>
        Assert.Contains(
            expected, await Import(await WriteFile("keepalived.conf", Scripts + FormatVrrpInstance("V", 50, line))),
            StringComparison.Ordinal);

    [Fact]
    public async Task Includes_and_parameters_are_expanded()
    {
        Directory.CreateDirectory(_scratch["conf.d"]);
        await WriteFile("conf.d/b.conf", FormatVrrpInstance("V2", 102).Replace("eth0", "${CARD}", StringComparison.Ordinal));
        await WriteFile("conf.d/a.conf", "include ../more.conf\n");
        await WriteFile("more.conf", FormatVrrpInstance("V1", 101));

        var text = await Import(await WriteFile("keepalived.conf", "$CARD=eth7\ninclude conf.d/*.conf\ninclude none.d/*.conf\n"));

        Assert.Matches("(?s)more.conf 1: .*name: \"V1\".*name: \"V2\", type: ip, address: \"10.0.0.102/32\", interface: \"eth7\"", text);
        Assert.Contains("# keepalived.conf 3: include none.d/*.conf: file not found", text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Settings_found_only_in_the_second_file_are_reported_as_ignored()
    {
        var other = await WriteFile(
            "other.conf",
            FormatVrrpInstance("V1", 101, "notify /etc/b.sh\nvirtual_ipaddress_excluded { 10.0.0.111 }") + FormatVrrpInstance("V2", 102));

        var run = await Run(
            "import", "--nodes", "lb1=10.0.0.1,lb2=10.0.0.2", await WriteFile("keepalived.conf", FormatVrrpInstance("V1", 101)), other);

        var text = run.Output;
        Assert.Equal(65, run.ExitCode);
        Assert.Matches("other.conf 6: 10.0.0.111: ignored, because .*keepalived.conf takes precedence and does not contain it", text);
        Assert.Matches(
            "other.conf 8: vrrp_instance V2: ignored, because .*keepalived.conf takes precedence and has no virtual router with that id "
            + "and address",
            text);
    }

    // A virtual router id is unique only per interface and IP version.
    [Theory]
    [InlineData("fd00::1", "V6", "V6")]
    [InlineData("fd00::1", "V6", "OTHER")]
    [InlineData("10.1.0.1", "V6", "V6")]
    public async Task Virtual_routers_with_the_same_id_but_different_addresses_stay_separate(string address, string name, string otherName)
    {
        static string TwoInstances(string address, string name, int first, int second) =>
            FormatVrrpInstance("V4", 101, $"priority {first}")
            + FormatVrrpInstance(name, 101, $"priority {second}").Replace("10.0.0.101", address, StringComparison.Ordinal);

        var text = await Import(
            await WriteFile("a.conf", TwoInstances(address, name, 150, 100)),
            await WriteFile("b.conf", TwoInstances(address, otherName, 100, 150)));

        Assert.Contains(
            "name: \"V4\", type: ip, address: \"10.0.0.101/32\", interface: \"eth0\", prefer: [\"lb1\", \"lb2\"]", text,
            StringComparison.Ordinal);
        Assert.Matches($"name: \"V6\", type: ip, address: \"{address}/[0-9]+\", interface: \"eth0\", prefer: \\[\"lb2\", \"lb1\"\\]", text);
        Assert.DoesNotContain("takes precedence", text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("ucarp -i eth0 -s 10.0.0.1 -v 1 -p geheim -a 10.0.0.100 -u /etc/vip-up.sh -d /etc/vip-down.sh -zB -P &")]
    [InlineData("DIR=/opt\n/usr/sbin/ucarp --interface=eth0 --srcip=10.0.0.1 \\\n  --vhid=1 --pass 'geheim' --addr=10.0.0.100 --preempt\n")]
    [InlineData("VIP_ADDRESS=\"10.0.0.100\"\nBIND_INTERFACE=\"eth0\"\nPASSWORD=geheim\nSOURCE_ADDRESS=10.0.0.1\n"
        + "OPTIONS=\"--shutdown --preempt\"\n")]
    [InlineData("iface eth0 inet static\n  address 10.0.0.1\n  netmask 255.255.255.0\n  ucarp-vid 1\n  ucarp-vip 10.0.0.100\n"
        + "  ucarp-password geheim\n  ucarp-master yes\n")]
    public async Task Ucarp_is_imported_from_scripts_variable_files_and_interfaces_files(string text)
    {
        var configuration = await Import(await WriteFile("vip-001.conf", text));

        Assert.Contains("timing: { token: 2222ms }", configuration, StringComparison.Ordinal);
        Assert.Contains(
            "- { name: \"10.0.0.100\", type: ip, address: \"10.0.0.100\", interface: \"eth0\", prefer: [\"lb1\"], failback: always, split: "
            + "serve-both }",
            configuration, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Ucarp_commands_of_both_nodes_in_one_file_determine_the_preferred_node()
    {
        const string Line = "ucarp -i eth0 -s 10.0.0.1 -v 1 -k 100 -p geheim -a 10.0.0.100\n";

        var text = await Import(
            await WriteFile(
                "README.md",
                Line
                + Line.Replace("10.0.0.1 ", "10.0.0.2 ", StringComparison.Ordinal).Replace("-k 100", "-k 0", StringComparison.Ordinal)));

        Assert.Contains("prefer: [\"lb2\", \"lb1\"], failback: never", text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Ucarp_command_line_can_be_passed_as_arguments() =>
        Assert.Contains(
            "address: \"10.0.0.100\"",
            await Import("--", "/usr/sbin/ucarp", "-i", "eth0", "-s", "10.0.0.2", "-v", "1", "-p", "geheim", "-a", "10.0.0.100"),
            StringComparison.Ordinal);

    [Theory]
    [InlineData("vrrp_instance A {\n virtual_ipaddress { vip/24 }\n}", ":2: error: vip is not an IP address")]
    [InlineData("vrrp_instance A {\n virtual_ipaddress { fe80::1 }\n}", ":2: error: fe80::1 is a link-local address")]
    [InlineData("vrrp_instance A {\n virtual_ipaddress { 10.0.0.1/24 }\n}", ":2: error: 10.0.0.1 is the address of lb1 itself")]
    [InlineData(
        "vrrp_instance A {\n advert_int often\n virtual_ipaddress { 10.0.0.100/24 }\n}",
        ":2: error: advert_int often: advert_int must be followed by a number")]
    [InlineData("vrrp_instance A {\n virtual_ipaddress { 10.0.0.100/24 }", ":1: error: vrrp_instance A: the opening brace is never closed")]
    [InlineData("vrrp_instance A {\n}\n}", ":3: error: the closing brace has no matching opening brace")]
    [InlineData(
        "# {{ A }}\nvrrp_instance A {\n virtual_ipaddress { {{ vip }}/24 }\n}",
        ":3: error: {{ vip }} is a template placeholder; import the file deployed on the node")]
    [InlineData("vrrp_script a {\n@left script /etc/a\n}", ":2: error: @left: no node in --nodes has this name")]
    [InlineData("vrrp_instance A {\n}\ninclude some.conf", ":3: error: include some.conf: more than 500 files are included")]
    [InlineData("vrrp_instance A {\n}\ninclude none.conf", ":3: error: include none.conf: file not found; copy the included file too")]
    [InlineData("global_defs {\nvrrp_notify_fifo /run/f\n}\nvrrp_instance A {\n}", "writes no notify FIFO: give each instance a notify")]
    [InlineData("virtual_server 10.0.0.100 80 {\n}", "some.conf: error: nothing to import, because every virtual service is left out")]
    [InlineData(
        "UCARP=$(which ucarp)\n$UCARP -i eth0 -a $VIP -v 1",
        "some.conf: error: nothing to import, because no virtual IP was found (virtual_ipaddress in a vrrp_instance, or --addr for ucarp). "
        + "If a script starts ucarp, pass the command line shown by ps -C ucarp")]
    [InlineData("ucarp -i eth0 -a $VIP -v 1", ":1: error: --addr is $VIP, which needs shell expansion")]
    [InlineData("ucarp -i eth0 -v 1", ":1: error: --addr is missing, which cannot be used as a virtual IP")]
    public async Task Invalid_router_configuration_exits_65_and_reports_the_error_location(string text, string problem)
    {
        var run = await Run("import", await WriteFile("some.conf", text), "--nodes", "lb1=10.0.0.1,lb2=10.0.0.2");

        Assert.Equal(65, run.ExitCode);
        Assert.Contains(problem, run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Missing_nodes_option_is_suggested_with_the_known_names_and_addresses()
    {
        var run = await Run("import", await WriteFile("keepalived.conf", KeepalivedConf));

        Assert.Equal(65, run.ExitCode);
        Assert.Contains("specify them with --nodes lb1=10.0.0.1,NAME2=10.0.0.2", run.Error, StringComparison.Ordinal);
    }
}
