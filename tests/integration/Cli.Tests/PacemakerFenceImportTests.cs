using Membership.Cli.Run;
using Membership.Import;
using Membership.Import.Pacemaker;
using Membership.Import.Pacemaker.Resources;

namespace Membership.Cli.Tests;

/// <summary>Tests that the Pacemaker fencing import never guesses: it imports a setting, reports it as not imported, or fails.</summary>
public sealed class PacemakerFenceImportTests : IDisposable
{
    private const string NamedNodes = "name: n1\nnodeid: 1\nring0_addr: 10.0.0.1\n}\nnode {\nname: n2\nnodeid: 2\nring0_addr: 10.0.0.2";
    private const string Pdu = "primitive pdu stonith:fence_apc params ip=10.0.9.8 ";
    private const string MappedPdu = Pdu + "pcmk_host_map=\"n1:1;n2:2\" ";
    private const string SecondPdu = "\nprimitive pdu2 stonith:fence_apc params ip=10.0.9.9 pcmk_host_map=\"n1:1;n2:2\"\n";
    private const string Plug1 = "{ agent: \"fence_apc\", ip: \"10.0.9.8\", plug: \"1\" }";
    private const string Plug2 = "{ agent: \"fence_apc\", ip: \"10.0.9.8\", plug: \"2\" }";
    private const string BothPdusPlug1 = "[" + Plug1 + ", { agent: \"fence_apc\", ip: \"10.0.9.9\", plug: \"1\" }]";
    private const string BothPdusPlug2 = "[" + Plug2 + ", { agent: \"fence_apc\", ip: \"10.0.9.9\", plug: \"2\" }]";

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData(Pdu + "pcmk_host_map=\"n1=1;n2=2\"", Plug1, Plug2)]
    [InlineData(Pdu + "pcmk_host_map=\"n1.example.com:1 N2.example.com:2\"", Plug1, Plug2)]
    [InlineData(Pdu + "pcmk_host_map=\"10.0.0.1:1;10.0.0.2:2\"", Plug1, Plug2)]
    [InlineData(MappedPdu + "port=dynamic pcmk_host_list=n1,n2", Plug1, Plug2)]
    [InlineData("crm configure primitive pdu stonith:fence_apc ip=10.0.9.8\n  params pcmk_host_map=\"n1:1;n2:2\"", Plug1, Plug2)]
    [InlineData("rsc_template t stonith:fence_apc params ip=10.0.9.8\nprimitive a @t params pcmk_host_map=\"n1:1;n2:2\"", Plug1, Plug2)]
    [InlineData(MappedPdu + "\nprimitive gw stonith:fence_heuristics_ping\nfencing_topology n1: gw,pdu n2: gw,pdu", Plug1, Plug2)]
    [InlineData(MappedPdu + SecondPdu + "fencing_topology pattern:^n[12]$ pdu,pdu2", BothPdusPlug1, BothPdusPlug2)]
    [InlineData(MappedPdu + SecondPdu + "fencing_topology n1.example.com: pdu,pdu2 N2: pdu,pdu2", BothPdusPlug1, BothPdusPlug2)]
    [InlineData(
        MappedPdu + SecondPdu + "node 1: n1 attributes rack=a\nfencing_topology attr:rack=a pdu,pdu2 n2: pdu", BothPdusPlug1, Plug2)]
    [InlineData(MappedPdu + "\nprimitive b stonith:fence_ours\nfencing_topology n1: pdu,b n2: pdu", "", Plug2)]
    [InlineData(MappedPdu + SecondPdu + "clone c pdu2 meta target-role=Stopped", Plug1, Plug2)]
    [InlineData(Pdu + "plug=1\nprimitive b stonith:fence_apc params ip=10.0.9.8 plug=2\nfencing_topology n1: pdu n2: b", Plug1, Plug2)]
    [InlineData(
        "primitive a stonith:fence_virsh params port=n1\nprimitive b stonith:fence_virsh params port=n2\nlocation l a -inf: n1",
        "{ agent: \"fence_virsh\", port: \"n1\" }", "{ agent: \"fence_virsh\", port: \"n2\" }")]
    [InlineData(
        "primitive a stonith:fence_virsh params pcmk_host_list=\"n1.example.com\"", "{ agent: \"fence_virsh\", plug: \"n1.example.com\" }",
            "")]
    [InlineData(
        "primitive a stonith:fence_ipmilan params pcmk_host_argument=ip pcmk_host_map=\"n1:10.0.9.1;n2:10.0.9.2\"",
        "{ agent: \"fence_ipmilan\", ip: \"10.0.9.1\" }", "{ agent: \"fence_ipmilan\", ip: \"10.0.9.2\" }")]
    [InlineData("""
        <cib><configuration><resources>
          <template id="t" class="stonith" type="fence_apc"><instance_attributes id="i"><nvpair id="p" name="ip" value="10.0.9.8"/></instance_attributes></template>
          <clone id="c"><primitive id="pdu" template="t">
            <instance_attributes id="m"><nvpair id="q" name="pcmk_host_map" value="n1:1;n2:2"/></instance_attributes></primitive></clone>
          <primitive id="pdu2" class="stonith" type="fence_apc">
            <instance_attributes id-ref="m"/><instance_attributes id="j"><nvpair id="r" name="ip" value="10.0.9.9"/></instance_attributes></primitive>
        </resources><fencing-topology><fencing-level id="l" target-pattern="n.*" index="1" devices="pdu,pdu2"/></fencing-topology></configuration></cib>
        """, BothPdusPlug1, BothPdusPlug2)]
    public async Task Each_node_gets_exactly_its_own_fence_devices(string pacemaker, string first, string second)
    {
        var run = await ImportAsync(pacemaker);

        Assert.True(run.ExitCode == (first.Length == 0 ? 65 : 0), run.Error);   // Only n1 loses a device in these cases.
        Assert.Equal([first, second], FenceDevicesPerNode(run));
        Assert.Equal(first.Length == 0, run.Error.Contains("action needed: node n1: has no fence device", StringComparison.Ordinal));
        Assert.Equal(second.Length == 0, run.Error.Contains("action needed: node n2: has no fence device", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(Pdu + "port=3", "has no pcmk_host_list to identify that host")]
    [InlineData(Pdu + "port=vm-a\nlocation l pdu rule -inf: #uname eq n2", "a location constraint keeps it off n2")]
    [InlineData(Pdu + "port=n1\nlocation l pdu -inf: n2", "add pcmk_host_list=NODE")]
    [InlineData(Pdu + "port=n1\nfencing_topology n2: pdu", "add pcmk_host_list=NODE")]
    [InlineData(Pdu + "port=n1 pcmk_host_list=n2", "the name of another node")]
    [InlineData(Pdu + "port=3 pcmk_host_list=\"n1 n2\"", "always controls the same host, but is listed for n1 and n2")]
    [InlineData(Pdu + "port=3 pcmk_host_map=n1:4", "the fixed plug 3 conflicts")]
    [InlineData(Pdu + "pcmk_host_argument=none", "no pcmk_host_list to identify")]
    [InlineData(Pdu + "pcmk_host_map=\"n1:1,2;n2:2\"", "n1 and n2 have the same address and plug")]
    [InlineData(Pdu + "pcmk_host_map=n1:1,n2:2", "use NODE:PLUG;NODE:PLUG")]
    [InlineData(Pdu + "pcmk_host_map=\"n1.a.org:1;n1.b.org:1\"", "both n1.a.org and n1.b.org could refer to the node n1")]
    [InlineData("primitive a stonith:fence_ipmilan params ip=10.0.9.1 pcmk_host_map=\"n1:1;n2:2\"", "always controls the same host")]
    [InlineData(
        "primitive a stonith:fence_ipmilan params ip=10.0.9.1 pcmk_host_list=n1\nprimitive b stonith:fence_ilo4 params ipaddr=10.0.9.1 "
            + "pcmk_host_list=n2",
        "n1 and n2 have the same address and plug")]
    [InlineData(MappedPdu + SecondPdu + "fencing_topology node-1: pdu,pdu2", "would count as fenced when only one of its devices is off")]
    [InlineData(MappedPdu + "\nfencing_topology n1: pdu,gone", "a device that is not in the file")]
    [InlineData(MappedPdu + "\nfencing_topology pattern:( pdu", "the level's pattern cannot be evaluated")]
    [InlineData(MappedPdu + "\n" + MappedPdu, "another device has the same id")]
    [InlineData(MappedPdu + "ip=10.0.9.9", "ip is set to different values")]
    [InlineData(MappedPdu + "params rule #uname eq n1 ip=10.0.9.9", "its settings contain a rule")]
    [InlineData(MappedPdu + "login=\"ha password=geheim", "the line has an unclosed quote")]
    [InlineData(MappedPdu + "password=very geheim", "a word that is not NAME=VALUE")]
    [InlineData(MappedPdu + "password=\"******\"", "password is masked or a placeholder")]
    [InlineData(MappedPdu + "passwd=lrm://", "password is masked or a placeholder")]
    [InlineData(MappedPdu + "community=XXXXXX", "community is masked or a placeholder")]
    [InlineData(MappedPdu + "username=\"{{ user }}\"", "username is masked or a placeholder")]
    [InlineData(MappedPdu + "pcmk_off_timeout=soon", "pcmk_off_timeout is not a valid duration")]
    [InlineData("primitive a stonith:external/ipmi params hostname=n1 ipaddr=10.0.9.1 passwd=/etc/pw passwd_method=file",
        "with passwd_method")]
    [InlineData("Cluster Name: web\nStonith Devices:\n Resource: pdu (class=stonith type=fence_apc)", "pcs cluster cib")]
    [InlineData("pcs stonith create pdu fence_apc password=geheim", "pcs cluster cib")]
    [InlineData("<pacemaker-result/>", "is not the root of a CIB")]
    public async Task Ambiguous_or_invalid_input_is_rejected(string pacemaker, string problem)
    {
        var run = await ImportAsync(pacemaker);

        Assert.Equal(65, run.ExitCode);
        Assert.Contains(problem, run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("geheim", run.Error, StringComparison.Ordinal);
        Assert.Empty(run.Output);
    }

    [Theory]
    [InlineData("pcmk_reboot_timeout=480 power_timeout=240", "power_timeout: \"240\", plug: \"1\", off_within: 480s }")]
    [InlineData("power_timeout=240", "off_within: 330s }")]
    [InlineData("pcmk_off_timeout=2min\nproperty stonith-timeout=300", "off_within: 120s }")]
    [InlineData("pcmk_status_timeout=PT1M30S", "off_within: 90s }")]
    [InlineData("\nproperty stonith-timeout=900s stonith-action=off", "off_within: 600s, after: off }")]
    [InlineData("pcmk_delay_base=\"n1:70s;n2:0\"", "fencing: { delay: 70s }")]
    [InlineData("delay=61 pcmk_off_timeout=60", "fencing: { delay: 80s }")]
    [InlineData("\nproperty priority-fencing-delay=75", "fencing: { delay: 75s }")]
    public async Task Fencing_timeouts_and_delays_are_imported(string settings, string expected)
    {
        var run = await ImportAsync(MappedPdu + settings);

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Contains(expected, run.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("""
        node 1: n1 attributes standby=on
        node 3: n3
        primitive pdu stonith:fence_apc params ip=10.0.9.8 pcmk_host_map="n1:1;n2:2;n3:3" pcmk_reboot_retries=4 method=cycle op monitor interval=60
        primitive db ocf:heartbeat:pgsql params password=geheim
        group site db
        colocation together inf: site pdu
        rsc_defaults resource-stickiness=100
        property no-quorum-policy=ignore
        """)]
    [InlineData("""
        <cib><configuration>
          <crm_config><cluster_property_set id="o"><nvpair id="q" name="no-quorum-policy" value="ignore"/></cluster_property_set></crm_config>
          <nodes><node id="1" uname="n1"><instance_attributes id="a"><nvpair id="s" name="standby" value="on"/></instance_attributes></node><node id="3" uname="n3"/></nodes>
          <resources>
            <primitive id="pdu" class="stonith" type="fence_apc"><instance_attributes id="p">
              <nvpair id="p1" name="ip" value="10.0.9.8"/><nvpair id="p2" name="pcmk_host_map" value="n1:1;n2:2;n3:3"/>
              <nvpair id="p3" name="pcmk_reboot_retries" value="4"/><nvpair id="p4" name="method" value="cycle"/>
            </instance_attributes><operations><op id="m" name="monitor" interval="60"/></operations></primitive>
            <group id="site"><primitive id="db" class="ocf" provider="heartbeat" type="pgsql">
              <instance_attributes id="d"><nvpair id="d1" name="password" value="geheim"/></instance_attributes></primitive></group>
          </resources>
          <constraints><rsc_colocation id="together" rsc="site" with-rsc="pdu" score="INFINITY"/></constraints>
          <rsc_defaults><meta_attributes id="r"><nvpair id="r1" name="resource-stickiness" value="100"/></meta_attributes></rsc_defaults>
        </configuration><status/></cib>
        """)]
    public async Task Everything_that_is_not_imported_is_listed(string pacemaker)
    {
        string[] expected =
        [
            "colocation together", "property no-quorum-policy", "node n3: not imported", "not imported for n3", "run mbr node standby n1",
            "pcmk_reboot_retries, method, op monitor",
        ];

        var run = await ImportAsync(pacemaker);

        Assert.Equal([Plug1, Plug2], FenceDevicesPerNode(run));
        Assert.All(expected, part => Assert.Contains(part, run.Error, StringComparison.Ordinal));
        Assert.All(expected, part => Assert.Contains(part, run.Output, StringComparison.Ordinal));
        Assert.DoesNotContain("geheim", run.Output + run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Nodes_without_names_are_matched_by_id_and_not_by_their_generated_names()
    {
        const string UnnamedNodes = "nodeid: 1\nring0_addr: 10.0.0.1\n}\nnode {\nnodeid: 2\nring0_addr: 10.0.0.2";

        var run = await ImportAsync($"node 1: n2\nnode 2: n1\n{MappedPdu}", UnnamedNodes);

        Assert.Equal([Plug2, Plug1], FenceDevicesPerNode(run));
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Secrets_are_written_to_separate_files_and_the_daemon_accepts_the_configuration()
    {
        const string Snmp = "primitive pdu stonith:fence_apc_snmp params ip=10.0.9.8 community=geheim snmp_priv_passwd=geheim2 "
            + "pcmk_host_map=\"n1:1;n2:2\" pcmk_off_timeout=60 delay=61 action=off";

        var run = await ImportAsync(Snmp, NamedNodes, "--out", _scratch.Folder);
        var setup =
            new MbrSetup(new FakeConnector()) { Time = TimeProvider.System };
        var check = await MbrRun.RunWithSetupAsync(setup, "config", "check", _scratch["membership.yaml"]);

        Assert.True(check.ExitCode == 0, run.Error + check.Output + check.Error);
        var text = await File.ReadAllTextAsync(_scratch["membership.yaml"]);
        Assert.Contains("secret_files: { community: \"fence-1.secret\", snmp_priv_passwd: \"fence-2.secret\" }", text,
            StringComparison.Ordinal);
        Assert.DoesNotContain("geheim", run.Output + run.Error + text, StringComparison.Ordinal);
        Assert.Equal(("geheim\n", NewFile.SecretMode),
            (await File.ReadAllTextAsync(_scratch["fence-1.secret"]), File.GetUnixFileMode(_scratch["fence-1.secret"])));
    }

    [Fact]
    public void Parameter_unsupported_by_the_installed_agent_is_reported_and_not_imported()
    {
        var notes = new List<ImportNote>();
        var file = PacemakerFile.Read("crm", MappedPdu + "rechecks=5 inet4-only=1", notes);
        var cluster = new ImportedConfiguration
        {
            ClusterName = "c",
            SourceDescription = "",
            NewKeyReason = "",
            QuorumSettings = [],
            Nodes = [new(1, "n1", [], 1)],
        };
        var agents = new Dictionary<string, IReadOnlySet<string>> { ["fence_apc"] = new HashSet<string> { "ip", "plug", "inet4_only" } };

        var imported = PacemakerFencingImport.AddTo(cluster, file, notes, agents);

        Assert.Equal([("ip", "10.0.9.8"), ("inet4_only", "1"), ("plug", "1")], imported.Nodes[0].FencingLevels[0][0].Parameters);
        Assert.Contains(notes, static note => note.Text.EndsWith("does not support them: rechecks", StringComparison.Ordinal));
    }

    [Fact]
    public void Shuffled_statements_never_throw_and_never_show_a_secret()
    {
        string[] fragments =
        [
            "\n" + MappedPdu, "\n" + Pdu, SecondPdu, "\nprimitive b stonith:external/ipmi", "\nprimitive c @t",
            "\nrsc_template t stonith:fence_ipmilan", "\nfencing_topology", "\nnode", "\nproperty", "\nlocation l pdu", "\nclone k",
            "\ngroup", "pdu", "pdu,pdu2", "n1:", "n2", "1:", "-inf:", "pattern:", "attr:", "params", "meta", "op", "rule", "port=n1",
            "port=", "password=geheim", "pcmk_host_list=n1", "pcmk_host_map=:;=", "pcmk_host_argument=none", "delay=9999999h",
            "power_wait=1", "stonith-timeout=0", "=", "\\\n", "\"a b\"", "#", "@", "$id=", "\nprimitive r Dummy", "r",
            "\ncolocation c inf:", "\norder o", "\nlocation m r", "\ntag t", "\nrsc_defaults", "utilization", "attributes", "(", ")",
        ];
        var random = new Random(1);
        var cluster = new ImportedConfiguration
        {
            ClusterName = "c",
            SourceDescription = "",
            NewKeyReason = "",
            QuorumSettings = [],
            Nodes = [new(1, "n1", [], 1), new(2, "n2", [], 1)],
        };
        var options = new ImportOptions(null, [], new Dictionary<string, IReadOnlyList<System.Net.IPAddress>>());
        for (var round = 0; round < 5000; round++)
        {
            var (text, notes) = (string.Join(' ', random.GetItems(fragments, random.Next(1, 12))), new List<ImportNote>());

            var file = PacemakerFile.Read("crm", text, notes);
            var imported = PacemakerResourceImport.AddTo(
                PacemakerFencingImport.AddTo(cluster, file, notes), file, options, notes);

            Assert.False(imported.Render(notes).Contains("geheim", StringComparison.Ordinal), text);
        }
    }

    private async Task<MbrRun> ImportAsync(string pacemaker, string nodes = NamedNodes, params string[] extraArguments)
    {
        await File.WriteAllTextAsync(_scratch["corosync.conf"],
            $"totem {{\ncluster_name: web\n}}\nnodelist {{\nnode {{\n{nodes}\n}}\n}}\n");
        await File.WriteAllTextAsync(_scratch["pacemaker"], pacemaker);
        var setup = new MbrSetup(new FakeConnector()) { Time = TimeProvider.System };
        return await MbrRun.RunWithSetupAsync(
            setup, ["config", "import", _scratch["corosync.conf"], _scratch["pacemaker"], .. extraArguments]);
    }

    // Returns the fencing levels of each node in the imported configuration, without the outer brackets.
    private static List<string> FenceDevicesPerNode(MbrRun run) =>
    [
        .. run.Output.Split('\n').Where(static line => line.Contains(", links: [", StringComparison.Ordinal))
            .Select(static line => line.Split("fence: [") is [_, var levels] ? levels[..^"] }".Length] : ""),
    ];
}
