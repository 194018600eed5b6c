using System.Net;
using System.Text.Json.Nodes;
using Membership.Cli.Run;
using Membership.Import;
using Membership.Import.Pacemaker;
using Membership.Import.Pacemaker.Resources;
using Membership.Settings.Agents;

namespace Membership.Cli.Tests;

/// <summary>Tests that each Pacemaker resource and constraint is translated, reported as different, or left out with the reason.</summary>
public sealed class PacemakerResourceImportTests : IDisposable
{
    private const string Three = "primitive a Dummy\nprimitive b Dummy\nprimitive c Dummy\n";
    private const string Disk = "primitive a Filesystem params device=/dev/sdb directory=/srv ";
    private const string Promotable = "primitive r ocf:pacemaker:Stateful\nms m r\n";
    private const string Dlm = "primitive d ocf:pacemaker:controld\n";
    private const string Drbd = "primitive a ocf:linbit:drbd drbd_resource=r0 op monitor interval=9 role=Master\nms m a meta notify=true\n";

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData("primitive a IPaddr2 ip=10.0.0.9 cidr_netmask=24 nic=eth0 broadcast=10.0.0.255", "type: ip, address: 10.0.0.9/24, interface: eth0 }")]
    [InlineData("primitive a IPaddr2 ip=10.0.0.9\nprimitive b azure-lb port=61000", "address: 10.0.0.9, conflict_check: false }")]
    [InlineData("primitive a IPaddr2 ip=10.0.0.9 iflabel=x", "type: ip, address: 10.0.0.9, label: x }")]
    [InlineData("primitive a IPaddr2 ip=10.0.0.9 mac=x", "type: ocf, agent: heartbeat:IPaddr2, parameters: { ip: 10.0.0.9, mac: x }")]
    [InlineData(Disk + "fstype=xfs options=ro,nodev run_fsck=no", "type: mount, device: /dev/sdb, at: /srv, fstype: xfs, options: [ro, nodev], fsck: never")]
    [InlineData("primitive a Filesystem device=\"-U 12-ab\" directory=/srv", "type: mount, device: UUID=12-ab, at: /srv,")]
    [InlineData("primitive b Filesystem device=/dev/sdb directory=/mnt\n" + Disk + "\ngroup g b a", "type: ocf, agent: heartbeat:Filesystem")]
    [InlineData(Disk + "force_unmount=false", "type: ocf, agent: heartbeat:Filesystem")]
    [InlineData("primitive a ocf:pacemaker:controld args=-K\nclone k a", "type: ocf, agent: membership:dlm, copies: all")]
    [InlineData(Dlm + Disk + "fstype=gfs2\ngroup g d a\nclone k g", "at: /srv, fstype: gfs2, copies: all, with_copy: [d]")]
    [InlineData(Dlm + Disk + "fstype=ocfs2\nclone j d\nclone k a\norder o j k", "fstype: ocfs2, copies: all, with_copy: [d]")]
    [InlineData(
        Dlm + "primitive l lvmlockd\nprimitive a LVM-activate vgname=v vg_access_mode=lvmlockd\ngroup g d l a\nclone k g",
        "vg_access_mode: lvmlockd }, copies: all, with_copy: [l]")]
    [InlineData("primitive a systemd:nginx@x op monitor interval=5", "type: systemd, unit: nginx@x, check: 5s, check_timeout: 20s")]
    [InlineData("primitive a lsb:mail op stop timeout=2min on-fail=block", "script: /etc/init.d/mail, stop_timeout: 120s, on_stop_failure: block")]
    [InlineData("primitive a Dummy op monitor interval=60 op monitor interval=1500ms OCF_CHECK_LEVEL=10", "check: 1500ms, check_level: 10")]
    [InlineData("primitive a Dummy op start timeout=90000\nop_defaults timeout=45", "start_timeout: 3600s, stop_timeout: 45s")]
    [InlineData("rsc_template t Dummy params x=1 y=1 meta migration-threshold=3\nprimitive a @t params y=2", "{ y: 2, x: 1 }, restarts: 2")]
    [InlineData("primitive a Dummy params run=\"a;b\"", "shell_parameters: [run]")]
    [InlineData("primitive a ocf:heartbeat:nginx", "validate: false")]
    [InlineData(Three + "group g b a", "with: b,")]
    [InlineData(Three + "colocation x inf: b a\norder o b a", "with: b,")]
    [InlineData(Three + "colocation x inf: b a c\norder o a:stop b:stop", "with: b,")]
    [InlineData(Three + "order o b a", "after: [b]")]
    [InlineData(Three + "colocation x -inf: a b", "apart_from: [b]")]
    [InlineData(Three + "clone k b\ncolocation x inf: a k", "with_copy: [b]")]
    [InlineData(Three + "clone k a\nlocation l k -inf: n2", "copies: [n1, n3]")]
    [InlineData(Three + "location l a 50: n2\nlocation m a 70: n3", "prefer: [n3, n2], failback: always")]
    [InlineData(Three + "group g a b\nlocation l g 50: n2\nrsc_defaults resource-stickiness=25", "prefer: [n2], failback: never")]
    [InlineData("primitive a Dummy\nlocation l a 0: n2\nproperty symmetric-cluster=false", "only: [n2]")]
    [InlineData(Three + "node n1 attributes san=x\nlocation l a rule -inf: san ne x", "only: { san: x }")]
    [InlineData(
        Three + "primitive p ocf:pacemaker:ping host_list=gw\nclone k p\nlocation l a rule -inf: not_defined pingd or pingd lte 0",
        "probes: [/usr/bin/ping -c 1 -W 1 gw]")]
    [InlineData("node n1 utilization cpu=4\nprimitive a Dummy utilization cpu=2\nproperty placement-strategy=balanced", "needs: { cpu: 2 }")]
    [InlineData("primitive a lsb::mail", "type: script, script: /etc/init.d/mail")]
    [InlineData("primitive a ocf::heartbeat:Dummy", "agent: heartbeat:Dummy")]
    [InlineData(Three + "\e[33mcolocation\e[0m x \e[35minf\e(B\e[m: a b", "with: b,")]
    [InlineData("primitive a ocf:pacemaker:Stateful op start timeout=60 op promote timeout=2700\nms m a", "start_timeout: 2700s")]
    [InlineData("primitive a lsb:mail", "exclusive: true")]
    [InlineData("primitive a Dummy\nproperty stonith-enabled=false", "exclusive: false")]
    [InlineData(Disk + "\nproperty stonith-enabled=false", "exclusive: true")]
    [InlineData("primitive a Dummy meta target-role=Stopped", "  # - { name: a,")]
    [InlineData("primitive a Dummy\nprimitive b Dummy meta is-managed=false\ngroup g b a", "  # - { name: a,")]
    [InlineData(Drbd + "location l m -inf: n1", "type: drbd, resource: r0, copies: [n2, n3], exclusive: true")]
    [InlineData(Drbd + "location l m -inf: n1\nlocation p m role=Master 50: n3", "copies: [n2, n3], prefer: [n3]")]
    [InlineData(
        "primitive a pgsql pgdata=/srv/pg config=/etc/pg.conf pgctl=/opt/pg/bin/pg_ctl rep_mode=async\nms m a",
        "type: postgresql, data: /srv/pg, config: /etc/pg.conf, bin: /opt/pg/bin, replication: { user: membership_replicator,")]
    [InlineData(
        "primitive a pgsqlms pgdata=/etc/pg datadir=/srv/pg pgport=5433\nclone m a meta promotable=true",
        "type: postgresql, data: /srv/pg, config: /etc/pg/postgresql.conf, port: 5433,")]
    [InlineData("primitive a redis\nms m a", "agent: heartbeat:redis, roles: true, may_lose_writes: true, copies: [n1, n2, n3]")]
    [InlineData(Three + Promotable + "colocation x 2000: a m:Master\norder o m:promote a:start", "with: r,")]
    [InlineData(Three + Promotable + "colocation x -inf: a m:Promoted", "apart_from: [r]")]
    public async Task Resource_gets_the_equivalent_settings(string pacemaker, string expected)
    {
        var run = await ImportAsync(pacemaker);

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Contains(expected, FindResourceLine(run, "a"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Resource_that_follows_two_others_stops_before_both()
    {
        var run = await ImportAsync(Three + "colocation x inf: a b\ncolocation y inf: a c");

        Assert.Contains("with: c,", FindResourceLine(run, "a"), StringComparison.Ordinal);
        Assert.Contains("with: b,", FindResourceLine(run, "c"), StringComparison.Ordinal);
        Assert.Contains("c (with b, a): now runs only with b", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Three + "colocation x 100: a b", "colocation x is not imported, because its score is finite")]
    [InlineData(Three + "order o Serialize: a b c", "order o is not imported, because it is not mandatory")]
    [InlineData(Three + "location cli-ban-a-on-n1 a -inf: n1", "left over from a manual move or ban")]
    [InlineData(Three + "location l a rule 5: date lt 2030-01-01", "because it tests the date")]
    [InlineData(Three + "location l a rule -inf: ethmonitor-eth0 ne 1", "because ethmonitor-eth0 is set at run time")]
    [InlineData("primitive a Dummy meta allow-migrate=true", "there is no live migration")]
    [InlineData("primitive a Dummy meta multiple-active=block", "meta attributes that are not imported: multiple-active")]
    [InlineData("primitive a Dummy op monitor interval=5 on-fail=fence", "not imported: monitor on-fail=fence")]
    [InlineData("primitive a Dummy op reload timeout=5 op migrate_to timeout=9", "op reload timeout=5, op migrate_to timeout=9")]
    [InlineData("primitive a ocf:linbit:drbd drbd_resource=r0 wfc_timeout=5\nms m a", "parameters that are not imported: wfc_timeout")]
    [InlineData("primitive a Dummy\nalert mail /bin/mail", "alert mail: not imported; add a receiver under alerts")]
    public async Task Setting_without_an_equivalent_is_reported(string pacemaker, string expected)
    {
        var run = await ImportAsync(pacemaker, "--strict");

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Contains(expected, run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Three + Promotable + "colocation x inf: a m:Slave\ngroup g a b", "a b", "about other copies of r than the primary")]
    [InlineData(Three + Promotable + "colocation x inf: a m:Master\nlocation l m role=Master -inf: n1", "a r", "from being promoted")]
    [InlineData(Three + "ms m a meta master-max=2", "a", "exactly one primary")]
    [InlineData(Three + "group g a b\nms m g", "a b", "promotable group")]
    [InlineData(Drbd + "location l m -inf: n1\nlocation k m -inf: n2", "a", "needs copies on 2 to 32 nodes")]
    [InlineData(Drbd + "location drbd-fence-by-handler-r0 m rule $role=Master -inf: #uname ne n1", "a", "is outdated")]
    [InlineData(Three + Promotable + "location l a rule -inf: db-state ne sync", "a", "which a promotable clone such as r may set")]
    [InlineData("primitive a ocf:linbit:drbd", "a", "DRBD must be in a promotable clone")]
    [InlineData(Disk + "fstype=gfs2\nclone k a", "a", "no constraint ties it to a clone of controld")]
    [InlineData(Dlm, "d", "must be in a clone")]
    [InlineData(Dlm + Disk + "fstype=gfs2 options=\"lockproto=lock_nolock\"\ngroup g d a\nclone k g", "a", "bypass the lock manager")]
    [InlineData(Dlm + "primitive a clvm\ngroup g d a\nclone k g", "a", "convert the volume group to lvmlockd")]
    [InlineData("primitive a ocf:pacemaker:controld daemon=gfs_controld.pcmk\nclone k a", "a", "current kernels do the work")]
    [InlineData(Disk + "fstype=ext4\nclone k a", "a", "writable on several nodes")]
    [InlineData(Three + "clone k a meta globally-unique=true", "a", "globally unique")]
    [InlineData(Three + "rsc_ticket t site: a", "a", "it needs a ticket")]
    [InlineData(Three + "primitive vm VirtualDomain meta remote-node=guest\nlocation l a inf: guest", "a", "it runs on guest")]
    [InlineData("primitive a mysql params test_passwd=\"******\"", "a", "test_passwd is masked")]
    [InlineData("primitive a Dummy params rule #uname eq n1 x=1", "a", "a rule makes its settings depend on the node")]
    [InlineData(Three + "order o a b\norder p b a\norder q b c", "a b c", "form a cycle, so it could never start: a after b after a")]
    [InlineData(Three + "group g a h\ngroup h g", "a", "they contain each other")]
    [InlineData(Three + "group g a gone", "a", "g has the member gone, which is not in the file")]
    [InlineData(Three + "colocation x inf: a gone", "a", "colocation x names gone, which is not in the file")]
    [InlineData(Three + "group g a b\ncolocation x -inf: b a", "b", "other constraints put both on the same node")]
    [InlineData(Three + "primitive a Dummy", "a", "the id a is defined twice")]
    [InlineData(
        """<resources><primitive id="a" class="lsb" type="x"><meta_attributes id="m" id-ref="m"/></primitive></resources>""", "a",
        "its id-ref m is not in the file")]
    public async Task Resource_that_cannot_keep_its_meaning_is_left_out_and_fails_the_import(
        string pacemaker, string names, string reason)
    {
        pacemaker = pacemaker.StartsWith('<')
            ? pacemaker.Replace("</resources>", "<primitive id='other' class='lsb' type='x'/></resources>", StringComparison.Ordinal)
            : $"{pacemaker}\nprimitive other Dummy";
        var (lenient, strict) = (await ImportAsync(pacemaker, "--json"), await ImportAsync(pacemaker, "--strict"));

        Assert.True(lenient.ExitCode == 65, lenient.Error);
        Assert.Equal(names.Split(' '), JsonNode.Parse(lenient.Output)!["omitted"]!.AsArray().Select(static each => (string?)each!["name"]));
        Assert.Contains(reason, lenient.Error, StringComparison.Ordinal);
        Assert.Contains("the configuration is incomplete", lenient.Error, StringComparison.Ordinal);
        Assert.Equal((65, ""), (strict.ExitCode, strict.Output));
    }

    [Fact]
    public async Task Notes_that_all_DRBD_devices_have_are_printed_once()
    {
        static string Device(string name) =>
            $"primitive {name} ocf:linbit:drbd drbd_resource={name}\nms m{name} {name}\nlocation l{name} m{name} -inf: n3\n";

        var run = await ImportAsync(Device("a") + Device("b") + "property stonith-enabled=false");

        Assert.Contains("action needed: a, b: becomes type: drbd", run.Error, StringComparison.Ordinal);
        Assert.Contains("action needed: a, b: is exclusive although", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Import_that_leaves_out_every_resource_fails()
    {
        var run = await ImportAsync("primitive a ocf:linbit:drbd");

        Assert.Equal((65, ""), (run.ExitCode, run.Output));
        Assert.Contains("nothing to import, because every resource is left out", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Unknown_statement_fails_the_import()
    {
        const string Pacemaker = Three + "colocaton x inf: a b";

        Assert.Equal((65, 65), ((await ImportAsync(Pacemaker)).ExitCode, (await ImportAsync(Pacemaker, "--strict")).ExitCode));
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Secret_parameters_go_into_private_files_and_the_daemon_accepts_the_result()
    {
        const string Pacemaker = "primitive db mysql params test_passwd=geheim\n"
            + "primitive fs Filesystem params device=//nas/x directory=/srv fstype=cifs options=\"user=a,password=geheim\"";

        var run = await ImportAsync(Pacemaker, "--out", _scratch.Folder);
        var check = await MbrRun.RunWithSetupAsync(
            new MbrSetup(new FakeConnector()) { Time = TimeProvider.System },
            "config", "check", _scratch["membership.yaml"]);

        Assert.True(check.ExitCode == 0, run.Error + check.Output + check.Error);
        var (text, secret) = (await File.ReadAllTextAsync(_scratch["membership.yaml"]), _scratch["resource-1.secret"]);
        Assert.Contains($"secret_files: {{ test_passwd: \"{secret}\" }}", text, StringComparison.Ordinal);
        Assert.DoesNotContain("geheim", run.Output + run.Error + text, StringComparison.Ordinal);
        Assert.Equal(("geheim\n", NewFile.SecretMode), (await File.ReadAllTextAsync(secret), File.GetUnixFileMode(secret)));
    }

    [Theory]
    [InlineData("port=80", false)]
    [InlineData("port=http", true)]
    [InlineData("port=80 undeclared=1", true)]
    [InlineData("", true)]
    public void Parameters_that_the_installed_agent_would_refuse_are_kept_without_validation(string parameters, bool isRelaxed)
    {
        List<ImportNote> notes = [];
        var file = PacemakerFile.Read("crm", $"primitive a web {parameters}", notes);
        const string Xml = """<resource-agent name="web"><parameters><parameter name="port" required="1"><content type="integer"/>"""
            + "</parameter></parameters><actions/></resource-agent>";
        Assert.True(AgentMetadataParser.TryParse(Xml, out var metadata, out var problem), problem);
        var options = new ImportOptions(null, [], new Dictionary<string, IReadOnlyList<IPAddress>>())
        {
            OcfAgents = new Dictionary<OcfAgentName, AgentMetadata> { [file.Resources[0].Agent.OcfName!] = metadata },
        };
        var cluster = new ImportedConfiguration
        {
            ClusterName = "c",
            SourceDescription = "",
            NewKeyReason = "",
            QuorumSettings = [],
            Nodes = [new(1, "n1", [], 1)],
        };

        var imported = PacemakerResourceImport.AddTo(cluster, file, options, notes);

        Assert.Equal(isRelaxed, imported.Resources[0].Settings.Contains(("validate", "false")));
    }

    [Fact]
    public async Task Keep_agents_leaves_addresses_and_file_systems_to_their_agents()
    {
        var run = await ImportAsync(Disk + "\nprimitive b IPaddr2 ip=10.0.0.9", "--keep-agents");

        Assert.Contains("agent: heartbeat:Filesystem", FindResourceLine(run, "a"), StringComparison.Ordinal);
        Assert.Contains("agent: heartbeat:IPaddr2", FindResourceLine(run, "b"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("<!DOCTYPE cib [<!ENTITY a \"aaaa\"><!ENTITY b \"&a;&a;\">]><cib>&b;</cib>", "", 0, "XML entities are not expanded")]
    [InlineData("<cib><status>", "<a>", 1_000_000, "nested too deeply")]
    [InlineData("<cib>", "<tag/>    ", 1_700_000, "the limit for a CIB")]
    [InlineData("<cib>", "<tag/>", 100_001, "more than 100000 XML elements")]
    [InlineData("Cluster Name: web\nResources:\n Resource: a (class=ocf provider=heartbeat type=Dummy)", "", 0, "pcs cluster cib")]
    public async Task Input_that_is_not_a_usable_CIB_is_rejected(string start, string repeated, int count, string problem)
    {
        var run = await ImportAsync(start + string.Concat(Enumerable.Repeat(repeated, count)));

        Assert.NotEqual(0, run.ExitCode);
        Assert.Contains(problem, run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task References_cannot_multiply_a_file_without_limit()
    {
        var pairs = string.Concat(Enumerable.Repeat("<nvpair name='a' value='b'/>", 5000));
        var users = Enumerable.Range(0, 4000)
            .Select(static index => $"<primitive id='r{index}' class='lsb' type='x'><meta_attributes id-ref='m'/></primitive>");

        var run = await ImportAsync(
            $"<resources><template id='t'><meta_attributes id='m'>{pairs}</meta_attributes></template>{string.Concat(users)}</resources>");

        Assert.Contains("the file expands to more than 200000 settings", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task CIB_whose_status_exceeds_the_limit_of_other_files_is_imported()
    {
        var run = await ImportAsync(
            $"""<cib><configuration><resources><primitive id="a" class="lsb" type="x"/></resources></configuration><status>{new string(' ', 2_000_000)}</status></cib>""");

        Assert.Contains("type: script", FindResourceLine(run, "a"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Result_that_config_check_would_refuse_is_printed_but_fails_the_import()
    {
        var run = await ImportAsync("primitive b Filesystem device=/dev/sdb directory=/mnt\n" + Disk);

        Assert.Equal(65, run.ExitCode);
        Assert.Contains("membership.yaml: error: resources has b and a, which use the same device", run.Error, StringComparison.Ordinal);
        Assert.Contains("type: mount", FindResourceLine(run, "b"), StringComparison.Ordinal);
    }

    // Returns the resource's line without quotation marks.
    private static string FindResourceLine(MbrRun run, string name) =>
        run.Output.Split('\n').Single(line => line.Contains($"- {{ name: \"{name}\"", StringComparison.Ordinal))
            .Replace("\"", "", StringComparison.Ordinal);

    private async Task<MbrRun> ImportAsync(string pacemaker, params string[] arguments)
    {
        var nodes = Enumerable.Range(1, 3).Select(static id => $"node {{\nname: n{id}\nnodeid: {id}\nring0_addr: 10.0.0.{id}\n}}\n");
        await File.WriteAllTextAsync(
            _scratch["corosync.conf"], $"totem {{\ncluster_name: web\n}}\nnodelist {{\n{string.Concat(nodes)}}}\n");
        await File.WriteAllTextAsync(_scratch["pacemaker"], pacemaker);
        return await MbrRun.RunWithSetupAsync(
            new MbrSetup(new FakeConnector()) { Time = TimeProvider.System, Host = LocalHostFacts.Unknown },
            ["config", "import", _scratch["corosync.conf"], _scratch["pacemaker"], .. arguments]);
    }
}
