using System.Net;
using Membership.Cli.Run;
using Membership.Import;
using Membership.Settings;

namespace Membership.Cli.Tests;

/// <summary>
/// Tests the import of /etc/ha.d. Valid files yield a two-node configuration that the daemon accepts. Files that heartbeat rejects yield an
/// error with the line and a fix.
/// </summary>
public sealed class HeartbeatImportTests : IDisposable
{
    private const string TutorialHaCf = """
        logfacility local0
        keepalive 2
        deadtime 10
        warntime 5
        initdead 60
        udpport 694
        bcast eth0
        auto_failback on
        node clustnode1
        node clustnode2

        """;

    private static readonly string[] AddressArguments = ["--address", "clustnode1=10.0.0.1", "--address", "clustnode2=10.0.0.2"];

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    private void WriteHeartbeatFiles(
        string configuration = TutorialHaCf,
        string? resources = "clustnode1 10.0.0.100 httpd\n",
        string? keys = "auth 1\n1 sha1 geheim\n",
        UnixFileMode mode = NewFile.SecretMode,
        string folder = "ha.d")
    {
        Directory.CreateDirectory(_scratch[folder]);
        File.WriteAllText(_scratch[$"{folder}/ha.cf"], configuration);
        if (resources is not null) File.WriteAllText(_scratch[$"{folder}/haresources"], resources);
        if (keys is null) return;
        File.WriteAllText(_scratch[$"{folder}/authkeys"], keys);
        File.SetUnixFileMode(_scratch[$"{folder}/authkeys"], mode);
    }

    private Task<MbrRun> Import(params string[] extra) => Import(LocalHostFacts.Unknown, extra);

    private Task<MbrRun> Import(LocalHostFacts host, params string[] extra) => MbrRun.RunWithSetupAsync(
        new MbrSetup(new FakeConnector())
        {
            Time = TimeProvider.System,
            Host = host,
        },
        ["config", "import", _scratch["ha.d"], .. extra]);

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Tutorial_files_are_imported_as_a_valid_two_node_configuration()
    {
        WriteHeartbeatFiles();

        var run = await Import([.. AddressArguments, "--out", _scratch.Folder]);
        var check = await MbrRun.RunWithSetupAsync(
            new MbrSetup(new FakeConnector()) { Time = TimeProvider.System },
            "config", "check", _scratch["membership.yaml"]);

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.True(check.ExitCode == 0, check.Output + check.Error);
        var text = await File.ReadAllTextAsync(_scratch["membership.yaml"]);
        Assert.Contains("""
            # ha.cf 3: deadtime 10
            timing: { token: 10000ms }
            # ha.cf 5: initdead 60
            quorum: { mode: two-node, wait_for_all: false, start_wait: 60000ms }
            nodes:
              # ha.cf 7: bcast eth0
              # ha.cf 9: node clustnode1
              - { name: "clustnode1", id: 1, links: ["10.0.0.1:5405"] }
              # ha.cf 10: node clustnode2
              - { name: "clustnode2", id: 2, links: ["10.0.0.2:5405"] }
            """, text, StringComparison.Ordinal);
        Assert.Contains("""
            resources:
              # ha.cf 8: auto_failback on
              # haresources 1: clustnode1 10.0.0.100 httpd
              - { name: "10.0.0.100", type: ip, address: "10.0.0.100", prefer: "clustnode1", failback: always, split: serve-both }
              - { name: "httpd", type: script, script: "httpd", monitor: false, status: text, with: "10.0.0.100", split: serve-both }
            """, text, StringComparison.Ordinal);
        Assert.Contains("# ha.cf 6: udpport 694: links use UDP and TCP port 5405", text, StringComparison.Ordinal);
        Assert.Contains("both nodes run the resources with split: serve-both (split brain)", run.Error, StringComparison.Ordinal);
        Assert.Contains("haresources:1: changed: a group stops or moves when the interface", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("geheim", run.Output + run.Error + text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("\r\n", "utf-8")]
    [InlineData("\r", "utf-8")]
    [InlineData("\r\n", "utf-16")]
    public async Task Other_line_endings_and_utf16_are_accepted(string lineEnding, string encoding)
    {
        WriteHeartbeatFiles();
        await File.WriteAllTextAsync(
            _scratch["ha.d/ha.cf"], TutorialHaCf.Replace("\n", lineEnding, StringComparison.Ordinal),
            System.Text.Encoding.GetEncoding(encoding));

        Assert.Contains("timing: { token: 10000ms }", (await Import(AddressArguments)).Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("node1 10.0.0.100/24 x", "address: \"10.0.0.100/24\"")]
    [InlineData("node1 10.0.0.100/255.255.255.0/eth0:1 x", "address: \"10.0.0.100/24\", interface: \"eth0\"")]
    [InlineData("node1 10.0.0.100/24/10.0.0.255 x", "address: \"10.0.0.100/24\", prefer")]
    [InlineData("node1 IPaddr2::10.0.0.100/24/eth1/10.0.0.255 x", "address: \"10.0.0.100/24\", interface: \"eth1\"")]
    [InlineData("node1 IPv6addr::fd00::100/64/eth1 x", "name: \"fd00--100\", type: ip, address: \"fd00::100/64\", interface: \"eth1\"")]
    [InlineData(
        "NODE1 drbddisk::r0 \\\n  Filesystem::/dev/drbd0::/data::ext3 mysql",
        "type: mount, device: \"/dev/drbd0\", at: \"/data\", fstype: \"ext3\", with: \"drbd-r0\", exclusive: true }")]
    [InlineData("node1 Filesystem::-Ldata::/data::xfs::noatime,nodev", "device: \"LABEL=data\", at: \"/data\", fstype: \"xfs\", options: [\"noatime\", \"nodev\"]")]
    [InlineData("node1 Filesystem:://nas/share::/data::cifs", "type: script, script: \"Filesystem\", arguments: [\"//nas/share\"")]
    [InlineData("node1 Filesystem::/dev/sdb::/a Filesystem::/dev/sdb::/b", "script: \"Filesystem\", arguments: [\"/dev/sdb\", \"/b\"]")]
    [InlineData("node1 LVM::vg0", "type: ocf, agent: \"heartbeat:LVM\", parameters: { volgrpname: \"vg0\" }")]
    [InlineData(
        "node1 drbddisk::r0\nnode2 drbddisk::r1",
        "name: \"drbd-r1\", type: drbd, resource: \"r1\", copies: [\"node1\", \"node2\"], prefer: \"node2\"")]
    [InlineData("node1 drbddisk", "script: \"drbddisk\", status: text, prefer: \"node1\", failback: always, exclusive: true }")]
    [InlineData("node1 nginx", "{ name: \"nginx\", type: systemd, unit: \"nginx\"")]
    [InlineData("node1 MailTo::root", "MailTo: stays a script; the section alerts")]
    [InlineData("node1 MailTo::root", "MailTo: this heartbeat script is not installed on this host; keep the heartbeat package installed")]
    [InlineData("node1 drbdupper::r0::", "arguments: [\"r0\"], status: text")]
    [InlineData("node1 Filesystem::/dev/sdb1::::/data", "type: mount, device: \"/dev/sdb1\", at: \"/data\", prefer")]
    [InlineData("node1 10.0.0.100/24/eth0::", "address: \"10.0.0.100/24\", interface: \"eth0\"")]
    [InlineData("node1 killnfsd", "script: \"killnfsd\", monitor: false, status: text")]
    [InlineData("node1 Delay::100::70",
        "environment: { OCF_RESKEY_mondelay: \"0\" }, start_timeout: 160s, stop_timeout: 130s, monitor: false")]
    [InlineData("node1 AudibleAlarm::node1", "type: hook, started: [\"/etc/ha.d/resource.d/AudibleAlarm\", \"node1\", \"start\"]")]
    [InlineData(
        "node1 10.0.0.100 SendArp::10.0.0.100/eth0",
        "SendArp::10.0.0.100/eth0: not needed, because a virtual IP is announced automatically")]
    [InlineData("node1 10.0.0.100 SendArp::10.0.0.7/eth0", "script: \"SendArp\", arguments: [\"10.0.0.7/eth0\"], monitor: false")]
    [InlineData("node1 10.0.0.100/24/eth0:0", "interface: \"eth0\", label: \"eth0:0\"")]
    [InlineData("node1 IPaddr2::10.0.0.100/24/eth0/10.0.0.127", "its broadcast address 10.0.0.127 is not imported")]
    [InlineData("node1 /etc/ha.d/resource.d/Filesystem::/dev/sdb1::/data", "the group is exclusive although heartbeat did not fence")]
    [InlineData("", "# haresources: the file defines no resources")]
    public async Task Each_haresources_syntax_is_imported(string resources, string expected)
    {
        WriteHeartbeatFiles("bcast eth0\nnode node1 node2\n", resources);

        var run = await Import(
            new LocalHostFacts("elsewhere", [], static file => file == "/lib/systemd/system/nginx.service"), "--nodes",
            "node1=10.0.0.1,node2=10.0.0.2");

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Contains(expected, run.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("auto_failback off", "failback: never")]
    [InlineData("auto_failback legacy", "failback: always")]
    [InlineData("auto_falback off", "failback: never")]
    [InlineData("keepalive: 500ms", "timing: { token: 30000ms }")]
    [InlineData(
        "deadtime = 1500ms\nkeepalive 200ms",
        "timing: { token: 1500ms }\nquorum: { mode: two-node, wait_for_all: false, start_wait: 12000ms }")]
    [InlineData("ping 10.0.0.254\nrespawn hacluster /usr/lib/heartbeat/ipfail", "probes: [\"/usr/bin/ping -c 1 -W 1 10.0.0.254\"]")]
    [InlineData("stonith_host * meatware node1 node2", "exclusive: true }")]
    [InlineData(
        "stonith_host * external/ipmi node2 10.0.9.2 admin geheim lanplus",
        "id: 2, links: [\"10.0.0.2:5405\"], fence: [{ agent: \"fence_ipmilan\", ip: \"10.0.9.2\", username: \"admin\", lanplus: "
        + "\"1\", secret_file: \"fence-1.secret\" }] }")]
    [InlineData(
        "stonith_host node1 apcmaster 10.0.9.1 apc geheim",
        "id: 2, links: [\"10.0.0.2:5405\"], fence: [{ agent: \"fence_apc\", ip: \"10.0.9.1\", username: \"apc\", plug: "
        + "\"node2\", secret_file: \"fence-1.secret\" }] }")]
    [InlineData("stonith_host * apcmastersnmp 10.0.9.1 161 geheim",
        "plug: \"node2\", secret_files: { community: \"fence-1.secret\" } }] }")]
    [InlineData("stonith_host * external/rackpdu node1,node2 10.0.9.1 geheim", "ip: \"10.0.9.1\", plug: \"node2\", secret_files")]
    [InlineData("cluster web", "cluster: \"web\"")]
    [InlineData("crm yes", "nodes:")]
    public async Task Each_ha_cf_directive_is_translated_to_its_equivalent_setting(string directive, string expected)
    {
        WriteHeartbeatFiles($"bcast eth0\nnode node1 node2\n{directive}\n", "node1 Filesystem::/dev/sdb1::/data::ext4");

        var run = await Import("--nodes", "node1=10.0.0.1,node2=10.0.0.2");

        Assert.True(run.ExitCode == 0, run.Error);
        var translation = string.Join('\n', run.Output.Split('\n').Where(static line => !line.TrimStart().StartsWith('#')));
        Assert.Contains(expected, translation, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(
        "stonith_host * ssh node1 node2",
        "action needed: stonith ssh: it relies on the failed node to shut itself down, which cannot be verified; "
        + "the groups are exclusive")]
    [InlineData("stonith_host * baytech 10.0.9.1 a b", "action needed: stonith baytech: no fence agent is known for this plug-in")]
    [InlineData("stonith apcmaster /etc/ha.d/apc.cfg", "action needed: stonith: /etc/ha.d/apc.cfg is missing or empty")]
    [InlineData(
        "stonith_host * external/ipmi node3 10.0.9.3 admin geheim", "action needed: stonith external/ipmi: node3 is not a node in ha.cf")]
    [InlineData("stonith_host * external/ipmi node2 10.0.9.2 admin geheim", "action needed: node node1: has no fence device")]
    [InlineData("Stonith-Host * external/ipmi node2 10.0.9.2 admin geheim", "action needed: node node1: has no fence device")]
    [InlineData("stonith_host node3 apcmaster 10.0.9.1 apc geheim", "heartbeat used it only on node3")]
    [InlineData("stonith_host * external/ipmi node2 10.0.9.2 admin ****", "error: stonith external/ipmi: password is masked")]
    [InlineData("stonith_host * external/riloe node1,node2 10.0.9.2 admin geheim",
        "error: stonith external/riloe: the device always controls the same host")]
    [InlineData("stonith_host * external/riloe node2 10.0.9.2 admin geheim 1 2.0",
        "settings that are not imported: ilo_can_reset, ilo_protocol")]
    [InlineData("stonith_host * external/ipmi node1 10.0.9.2 a geheim\nstonith_host * external/ipmi node2 10.0.9.2 a geheim",
        "have the same address and plug")]
    [InlineData("respawn hacluster /usr/lib/heartbeat/dopd", "create a systemd unit for it with User=hacluster")]
    [InlineData("env TOKEN=geheim", "env TOKEN=...")]
    [InlineData("deadtime 10\ndeadtime 20", "deadtime 10: not imported; line 4 overrides it")]
    [InlineData("stonith_host *", "error: stonith_host: the plug-in or its parameters are missing")]
    [InlineData(
        "respawn hacluster /usr/lib/heartbeat/ipfail",
        "respawn hacluster /usr/lib/heartbeat/ipfail: had no effect without ping or ping_group")]
    public async Task Directive_without_an_equivalent_is_reported_without_leaking_secrets(string directive, string expected)
    {
        WriteHeartbeatFiles($"bcast eth0\nnode node1 node2\n{directive}\n", "node1 Filesystem::/dev/sdb1::/data::ext4");

        var run = await Import("--nodes", "node1=10.0.0.1,node2=10.0.0.2");

        Assert.Contains(expected, run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("geheim", run.Output + run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "Filesystem::/dev/sdb1::/data::ext4", true)]
    [InlineData("", "LVM::vg0", true)]
    [InlineData("", "Xen::guest", true)]
    [InlineData("", "Filesystem::nas:/export::/data::nfs", false)]
    [InlineData("", "httpd", false)]
    [InlineData("stonith_host * apcmaster 10.0.9.1 apc geheim", "httpd", true)]
    [InlineData("stonith_host * null node1 node2", "httpd", false)]
    public async Task Group_is_exclusive_with_a_disk_or_with_STONITH(string directive, string resource, bool isExclusive)
    {
        WriteHeartbeatFiles($"bcast eth0\nnode node1 node2\n{directive}\n", $"node1 10.0.0.100 {resource}");

        var run = await Import("--nodes", "node1=10.0.0.1,node2=10.0.0.2");

        Assert.True(run.ExitCode == 0, run.Error);
        var lines = run.Output.Split('\n').Where(static line => line.Contains(", type: ", StringComparison.Ordinal)).ToList();
        Assert.Equal(2, lines.Count);
        Assert.All(lines, line => Assert.EndsWith(isExclusive ? "exclusive: true }" : "serve-both }", line, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("stonith_host * external/sbd /dev/sdc", 65)]
    [InlineData("stonith_host * baytech 10.0.9.1 a b", 65)]
    [InlineData("stonith apcmaster /etc/ha.d/missing.cfg", 65)]
    [InlineData("stonith_host * meatware node1 node2", 0)]
    [InlineData("stonith_host * ssh node1 node2\nstonith_host * apcmaster 10.0.9.1 apc geheim", 0)]
    public async Task Import_fails_if_a_node_loses_its_fencing(string directives, int exitCode)
    {
        WriteHeartbeatFiles($"bcast eth0\nnode node1 node2\n{directives}\n", "node1 10.0.0.100");

        var run = await Import("--nodes", "node1=10.0.0.1,node2=10.0.0.2");

        Assert.Equal(exitCode, run.ExitCode);
        Assert.Contains("exclusive: true }", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Steps_that_all_DRBD_devices_need_are_printed_once()
    {
        WriteHeartbeatFiles("bcast eth0\nnode node1 node2\n", "node1 drbddisk::r0\nnode2 drbddisk::r1");

        var run = await Import("--nodes", "node1=10.0.0.1,node2=10.0.0.2");

        Assert.Contains("action needed: drbd-r0, drbd-r1: becomes type: drbd", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Fence_device_password_is_written_to_a_separate_secret_file()
    {
        WriteHeartbeatFiles(
            "bcast eth0\nnode node1 node2\nstonith external/ipmi /etc/ha.d/ipmi\n", "node1 Filesystem::/dev/sdb1::/data::ext4");
        var host = new LocalHostFacts("elsewhere", [], static _ => false)
        {
            ReadText = static file =>
                file == "/etc/ha.d/ipmi" ? "# boards\nnode1 10.0.9.1 admin sehr geheim\nnode2 10.0.9.2 admin geheim lan\n" : null,
        };

        var run = await Import(host, "--nodes", "node1=10.0.0.1,node2=10.0.0.2", "--out", _scratch.Folder);

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Equal("geheim\n", await File.ReadAllTextAsync(_scratch["fence-2.secret"]));
        Assert.Equal(NewFile.SecretMode, File.GetUnixFileMode(_scratch["fence-2.secret"]));
        var text = await File.ReadAllTextAsync(_scratch["membership.yaml"]);
        Assert.Contains("secret_file: \"fence-2.secret\"", text, StringComparison.Ordinal);
        Assert.DoesNotContain("geheim", run.Output + run.Error + text, StringComparison.Ordinal);
    }

    // Each case is an input that heartbeat 3.0.6 rejects with exit code 6.
    [Theory]
    [InlineData("authkeys", "", "there is no \"auth N\" line")]
    [InlineData("authkeys", "1 sha1 geheim", "there is no \"auth N\" line")]
    [InlineData("authkeys", "auth 2\n1 sha1 geheim", "auth selects key 2")]
    [InlineData("authkeys", "1 sha1 geheim\nauth 1", "auth selects key 1, which is not defined below that line")]
    [InlineData("authkeys", "auth 1\n1 sha1", "sha1 must be followed by a key")]
    [InlineData("authkeys", "auth 1\n1 crc geheim", ":2: error: crc takes no key, so heartbeat rejects this line; use: 1 crc")]
    [InlineData("authkeys", "auth 1\n1 sha256 geheim", "must be followed by the method crc, md5 or sha1")]
    [InlineData("authkeys", "auth 16\n16 sha1 geheim", "key number from 0 to 15")]
    [InlineData("ha.cf", "bcast eth0\nnode node1 node2\nfrobnicate yes", ":3: error: frobnicate is not an ha.cf directive")]
    [InlineData("ha.cf", "node node1 node2", "the nodes cannot communicate")]
    [InlineData("ha.cf", "bcast eth0", "ha.cf lists no nodes")]
    [InlineData("ha.cf", "bcast eth0\nnode node1 node2\nkeepalive 1\ndeadtime 2", "more than twice keepalive")]
    [InlineData("ha.cf", "bcast eth0\nnode node1 node2\ndeadtime 5\ninitdead 3", "less than deadtime")]
    [InlineData(
        "ha.cf", "bcast eth0\nnode node1 node2\nauto_failback sometimes", ":3: error: auto_failback sometimes: use on, off or legacy")]
    [InlineData("ha.cf", "bcast eth0\nnode node1 node2\nautojoin any", "autojoin cannot be used with haresources")]
    [InlineData("authkeys", "# remark\nauth 2\n1 sha1 geheim", "authkeys:2: error: auth selects key 2")]
    [InlineData(
        "authkeys", "auth 1\n1 sha1geheim",
        "authkeys:2: error: the key number must be followed by the method crc, md5 or sha1, for example: 1 sha1 KEY")]
    [InlineData(
        "ha.cf", "bcast eth0\nnode node1 <=first",
        ":2: error: <=first is not a valid node name (1 to 63 letters, digits, . "
        + "_ -); use the node's uname -n output, and start comments with #")]
    [InlineData(
        "haresources", "{{ name }} 10.0.0.100", ":1: error: {{ name }} is a template placeholder; import the file deployed on the node")]
    [InlineData("haresources", "node3 10.0.0.100", "node3 is not a node in ha.cf")]
    [InlineData("haresources", "node1 10.0.0.1", "10.0.0.1 is the address of node1 itself")]
    [InlineData("haresources", "node1 10.0.0.100\nnode2 10.0.0.100", ":2: error: 10.0.0.100 is already used in line 1")]
    public async Task Input_that_heartbeat_rejects_is_rejected_with_line_and_fix(string file, string text, string problem)
    {
        WriteHeartbeatFiles("bcast eth0\nnode node1 node2\n", "node1 10.0.0.100\n");
        await File.WriteAllTextAsync(_scratch[$"ha.d/{file}"], text);

        var run = await Import("--address", "node1=10.0.0.1", "--address", "node2=10.0.0.2");

        Assert.Equal(65, run.ExitCode);
        Assert.Contains(problem, run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("geheim", run.Error, StringComparison.Ordinal);
        Assert.Empty(run.Output);
    }

    [Theory]
    [InlineData(UnixFileMode.OtherRead, 65)]
    [InlineData(UnixFileMode.GroupRead, 65)]
    [InlineData(UnixFileMode.OtherWrite, 0)]
    public async Task Authkeys_readable_by_other_users_is_rejected(UnixFileMode extra, int exitCode)
    {
        WriteHeartbeatFiles(mode: NewFile.SecretMode | extra);

        Assert.Equal(exitCode, (await Import(AddressArguments)).ExitCode);
    }

    [Theory]
    [InlineData("authkeys", 65)]
    [InlineData("haresources", 65)]
    [InlineData("ha.cf", 74)]
    public async Task Missing_input_file_is_reported_by_name(string file, int exitCode)
    {
        WriteHeartbeatFiles();
        File.Delete(_scratch[$"ha.d/{file}"]);

        var run = await Import(AddressArguments);

        Assert.Equal(exitCode, run.ExitCode);
        Assert.Contains(file, run.Error, StringComparison.Ordinal);
    }

    // On a cluster node the import needs no options: the host knows its own name and addresses, and the ucast lines give the peer's
    // addresses.
    [Theory]
    [InlineData("ucast eth0 10.0.0.2\nucast eth1 192.168.1.2")]
    [InlineData("ucast eth0 10.0.0.1\nucast eth0 10.0.0.2\nucast eth1 192.168.1.1\nucast eth1 192.168.1.2")]
    public async Task Import_on_a_cluster_node_derives_all_addresses_from_ucast_lines(string media)
    {
        WriteHeartbeatFiles($"{media}\nnode node1 node2\n", "node1 10.0.0.100");
        var host = new LocalHostFacts(
            "node1", [new LocalAddress("eth0", IPAddress.Parse("10.0.0.1")), new LocalAddress("eth1", IPAddress.Parse("192.168.1.1"))],
            static _ => false);

        var run = await Import(host);

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Contains(
            "{ name: \"node1\", id: 1, links: [\"10.0.0.1:5405\", \"192.168.1.1:5405\"] }", run.Output, StringComparison.Ordinal);
        Assert.Contains(
            "{ name: \"node2\", id: 2, links: [\"10.0.0.2:5405\", \"192.168.1.2:5405\"] }", run.Output, StringComparison.Ordinal);
    }

    private static readonly LocalHostFacts HostWithTwoInterfaces = new(
        "node1",
        [
            new LocalAddress("eth0", IPAddress.Parse("10.0.0.100"), 24), new LocalAddress("eth0", IPAddress.Parse("10.0.0.1"), 24),
            new LocalAddress("eth1", IPAddress.Parse("192.168.1.1"), 24),
        ], static _ => false);

    // The node names resolve to addresses in the network of eth0. The host holds the virtual IP 10.0.0.100 during the import.
    [Theory]
    [InlineData("bcast eth0", "", "links: [\"10.0.0.1:5405\"]", "links: [\"10.0.0.2:5405\"]")]
    [InlineData("bcast eth1", "192.168.1.2", "links: [\"192.168.1.1:5405\"]", "links: [\"192.168.1.2:5405\"]")]
    [InlineData(
        "bcast eth0 eth1", "192.168.1.2", "links: [\"10.0.0.1:5405\", \"192.168.1.1:5405\"]",
        "links: [\"10.0.0.2:5405\", \"192.168.1.2:5405\"]")]
    [InlineData(
        "mcast eth1 225.0.0.1 694 1 0\nucast eth0 10.0.0.2", "192.168.1.2", "links: [\"192.168.1.1:5405\", \"10.0.0.1:5405\"]",
        "links: [\"192.168.1.2:5405\", \"10.0.0.2:5405\"]")]
    public async Task Each_network_becomes_a_separate_link(string media, string extra, string first, string second)
    {
        WriteHeartbeatFiles($"{media}\nnode node1 node2\n", "node1 10.0.0.100");

        var run = await Import(
            HostWithTwoInterfaces,
            [
                "--address", "node1=10.0.0.1", "--address", "node2=10.0.0.2",
                .. extra.Length == 0 ? Array.Empty<string>() : ["--address", $"node2={extra}"],
            ]);

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Contains($"name: \"node1\", id: 1, {first}", run.Output, StringComparison.Ordinal);
        Assert.Contains($"name: \"node2\", id: 2, {second}", run.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(
        "bcast eth1",
        "node2 resolves to 10.0.0.2, which is not its address in the network of eth1; specify that address with --address node2=ADDRESS")]
    [InlineData(
        "bcast eth0\nbcast eth1",
        "ha.cf:2: error: each network becomes a separate link, but some node addresses on eth1 are unknown; "
        + "replace ADDRESS in this option and add it: --nodes node1=10.0.0.1+192.168.1.1,node2=10.0.0.2+ADDRESS")]
    public async Task Unknown_peer_address_fails_the_import_and_shows_the_option_to_add(string media, string expectedError)
    {
        WriteHeartbeatFiles($"{media}\nnode node1 node2\n", "node1 10.0.0.100");

        var run = await Import(
            HostWithTwoInterfaces, "--address", "node1=10.0.0.1", "--address", "node2=10.0.0.2", "--out", _scratch.Folder);

        Assert.Equal(65, run.ExitCode);
        Assert.Contains(expectedError, run.Error, StringComparison.Ordinal);
        Assert.False(File.Exists(_scratch["membership.yaml"]));
    }

    [Theory]
    [InlineData(
        "node1=192.168.1.1,node2=10.0.0.2", 65,
        "link A spans two networks: this host reaches 192.168.1.1 (node1) through eth1, but 10.0.0.2 (node2) through eth0")]
    [InlineData("node1=10.0.0.1,node2=10.0.0.2", 0, "action needed: --nodes has 1 address for each node, but heartbeat used eth0 and eth1")]
    public async Task Addresses_from_the_nodes_option_are_checked_against_the_networks(string nodes, int exitCode, string expected)
    {
        WriteHeartbeatFiles("bcast eth0 eth1\nnode node1 node2\n", "node1 10.0.0.100");

        var run = await Import(HostWithTwoInterfaces, "--nodes", nodes);

        Assert.Equal(exitCode, run.ExitCode);
        Assert.Contains(expected, run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Notes_list_required_actions_first_and_then_behavior_changes()
    {
        WriteHeartbeatFiles(
            "logfacility local0\nbcast eth0\nnode node1 node2\nstonith_host * meatware node1 node2\nenv LANG=C\n",
            "node1 10.0.0.100 unknown");

        var run = await Import("--nodes", "node1=10.0.0.1,node2=10.0.0.2", "--json");

        var kinds = run.Json.GetProperty("notes").EnumerateArray().Select(static note => note.GetProperty("kind").GetString()).ToList();
        Assert.Equal(["decision", "difference", "information"], kinds.Distinct());
        Assert.Equal(kinds, kinds.OrderBy(static kind => kind, StringComparer.Ordinal));
        var text = run.Json.GetProperty("configuration").GetString()!;
        Assert.Matches(
            @"(?s)\n# Action needed:\n# ha\.cf: links use UDP and TCP port 5405.*\n# ha\.cf 5: env .*\n# haresources 1: unknown: .*\n# Changed behavior:\n# ha\.cf 4: .*that have no equivalent:\n.*# ha\.cf 1: ", text);
        Assert.Matches(@"(?s)ha\.cf:5: action needed: .*ha\.cf:4: changed: .*ha\.cf:1: logfacility", run.Error);
    }

    [Fact]
    public async Task Differences_between_the_two_nodes_files_are_reported_with_their_lines()
    {
        WriteHeartbeatFiles("ucast eth0 10.0.0.2\nnode node1 node2\nauto_failback on\n", "node1 10.0.0.100 httpd");
        WriteHeartbeatFiles("ucast eth0 10.0.0.1\nnode node1 node2\nauto_failback off\n", "node1 10.0.0.100 nginx", folder: "other");

        var run = await Import(_scratch["other"], "--address", "node1=10.0.0.1");

        Assert.True(run.ExitCode == 65, run.Error);   // nginx is left out.
        Assert.Contains("links: [\"10.0.0.2:5405\"]", run.Output, StringComparison.Ordinal);
        Assert.Contains(
            "other/ha.cf:3: action needed: auto_failback off: ignored, because the ha.cf in", run.Error, StringComparison.Ordinal);
        Assert.Contains(
            "other/haresources:1: action needed: node1 10.0.0.100 nginx: ignored, because the haresources in", run.Error,
            StringComparison.Ordinal);
        Assert.Contains(
            "ha.d/haresources:1: action needed: node1 10.0.0.100 httpd: the haresources in", run.Error, StringComparison.Ordinal);
    }
}
