using Membership.Cli.Run;
using Membership.Import;

namespace Membership.Cli.Tests;

/// <summary>Tests that Pacemaker's STONITH resources, imported together with a corosync.conf, become the nodes' fence devices.</summary>
public sealed class PacemakerImportTests : IDisposable
{
    private const string Corosync = """
        totem {
            version: 2
            cluster_name: web
        }
        nodelist {
            node {
                ring0_addr: 10.0.0.1
                name: n1
                nodeid: 1
            }
            node {
                ring0_addr: 10.0.0.2
                name: n2
                nodeid: 2
            }
        }

        """;

    private const string CibXml = """
        <cib><configuration>
          <crm_config><cluster_property_set id="o"><nvpair id="e" name="stonith-enabled" value="true"/></cluster_property_set></crm_config>
          <resources>
            <primitive id="board" class="stonith" type="fence_ipmilan"><instance_attributes id="b">
              <nvpair id="b1" name="pcmk_host_list" value="n1"/><nvpair id="b2" name="ip" value="10.0.9.1"/><nvpair id="b3" name="password" value="geheim"/><nvpair id="b4" name="pcmk_delay_base" value="5s"/>
            </instance_attributes></primitive>
            <primitive id="left" class="stonith" type="fence_apc"><instance_attributes id="l">
              <nvpair id="l1" name="pcmk_host_map" value="n1:3;n2:4"/><nvpair id="l2" name="ipaddr" value="10.0.9.8"/><nvpair id="l3" name="passwd" value="geheim"/>
            </instance_attributes></primitive>
            <primitive id="right" class="stonith" type="fence_apc"><instance_attributes id="r">
              <nvpair id="r1" name="pcmk_host_map" value="n1:3;n2:4"/><nvpair id="r2" name="ipaddr" value="10.0.9.9"/><nvpair id="r3" name="passwd" value="geheim"/>
            </instance_attributes></primitive>
            <primitive id="disks" class="stonith" type="fence_scsi"/>
            <primitive id="db" class="ocf" provider="heartbeat" type="pgsql"/>
          </resources>
          <fencing-topology><fencing-level id="1" target="n1" index="2" devices="left,right"/><fencing-level id="2" target="n1" index="1" devices="board"/></fencing-topology>
        </configuration></cib>
        """;

    private const string CrmCommands = """
        node 1: n1
        primitive board stonith:fence_ipmilan \
                params pcmk_host_list=n1 ip=10.0.9.1 password="geheim" pcmk_delay_base=5s \
                op monitor interval=60s
        primitive left stonith:fence_apc params pcmk_host_map="n1:3;n2:4" ipaddr=10.0.9.8 passwd=geheim meta target-role=Started
        primitive right stonith:fence_apc params pcmk_host_map="n1:3;n2:4" ipaddr=10.0.9.9 passwd=geheim
        primitive disks stonith:fence_scsi
        primitive db ocf:heartbeat:pgsql
        fencing_topology n1: board left,right
        property cib-bootstrap-options: stonith-enabled=true
        """;

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    private async Task<MbrRun> ImportAsync(string pacemaker, params string[] extraArguments)
    {
        await File.WriteAllTextAsync(_scratch["corosync.conf"], Corosync);
        await File.WriteAllTextAsync(_scratch["pacemaker"], pacemaker);
        return await MbrRun.RunWithSetupAsync(
            new MbrSetup(new FakeConnector()) { Time = TimeProvider.System, Host = LocalHostFacts.Unknown },
            ["config", "import", _scratch["corosync.conf"], _scratch["pacemaker"], .. extraArguments]);
    }

    [Theory]
    [InlineData(CibXml)]
    [InlineData(CrmCommands)]
    public async Task Fencing_levels_plugs_and_passwords_are_imported(string pacemaker)
    {
        var run = await ImportAsync(pacemaker, "--out", _scratch.Folder);

        Assert.True(run.ExitCode == 0, run.Error);
        var text = await File.ReadAllTextAsync(_scratch["membership.yaml"]);
        const string RedundantPdus = "{ agent: \"fence_apc\", ipaddr: \"10.0.9.8\", plug: \"3\", secret_file: \"fence-1.secret\" }, "
            + "{ agent: \"fence_apc\", ipaddr: \"10.0.9.9\", plug: \"3\", secret_file: \"fence-1.secret\" }";
        Assert.Contains(
            $"id: 1, links: [\"10.0.0.1:5405\"], fence: [{{ agent: \"fence_ipmilan\", ip: \"10.0.9.1\", secret_file: "
            + $"\"fence-1.secret\" }}, [{RedundantPdus}]] }}",
            text, StringComparison.Ordinal);
        Assert.Contains(
            "id: 2, links: [\"10.0.0.2:5405\"], fence: [{ agent: \"fence_apc\", ipaddr: \"10.0.9.8\", plug: \"4\"", text,
            StringComparison.Ordinal);
        Assert.Equal(
            ("geheim\n", NewFile.SecretMode),
            (await File.ReadAllTextAsync(_scratch["fence-1.secret"]), File.GetUnixFileMode(_scratch["fence-1.secret"])));
        Assert.Contains(
            "stonith:fence_scsi disks: not imported, because it does not guarantee that the node is powered off: "
            + "it only revokes disk access",
            run.Error, StringComparison.Ordinal);
        Assert.Contains("stonith:fence_ipmilan board: its delay is not imported", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("geheim", run.Output + run.Error + text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(
        "primitive a stonith:external/ipmi params hostname=n2 ipaddr=10.0.9.2 userid=ha passwd=x interface=lanplus\n"
        + "property o: stonith-enabled=false",
        "stonith-enabled is false: Pacemaker did not use its fence devices")]
    [InlineData("primitive a stonith:fence_ipmilan params ip=10.0.9.2", "has no pcmk_host_list to identify that host")]
    [InlineData("primitive a stonith:fence_ours params ip=10.0.9.2", "this fence agent is unknown and may not power off the node")]
    [InlineData(
        "primitive a stonith:fence_apc params ip=10.0.9.2\nfencing_topology n7: a", "the level matches no node in corosync.conf by name")]
    [InlineData("primitive db ocf:heartbeat:pgsql", "the Pacemaker configuration has no stonith resource")]
    [InlineData("<cib><configuration>", "the file is not a complete, well-formed cib.xml")]
    public async Task Unsupported_or_incomplete_Pacemaker_input_is_reported(string pacemaker, string expected) =>
        Assert.Contains(expected, (await ImportAsync(pacemaker)).Error, StringComparison.Ordinal);

    [Theory]
    [InlineData("primitive s stonith:external/sbd", true)]
    [InlineData("primitive s stonith:fence_ours", true)]
    [InlineData("property stonith-watchdog-timeout=10s", true)]
    [InlineData("property stonith-watchdog-timeout=0", false)]
    [InlineData("primitive s stonith:fence_sbd\nproperty stonith-enabled=false", false)]
    [InlineData("primitive s stonith:null", false)]
    public async Task Pair_that_loses_its_fencing_fails_the_import_and_is_not_advised_a_watchdog_alone(string pacemaker, bool isLost)
    {
        var (run, strict) = (await ImportAsync(pacemaker), await ImportAsync(pacemaker, "--strict"));

        Assert.Equal(isLost ? (65, 65, true) : (0, 0, false), (run.ExitCode, strict.ExitCode, strict.Output.Length == 0));
        Assert.Contains("nodes:", run.Output, StringComparison.Ordinal);
        Assert.Contains("or both a witness and a watchdog: entry", run.Error, StringComparison.Ordinal);
    }
}
