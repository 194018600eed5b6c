using System.Text;
using Membership.Cli.Import;
using Membership.Cli.Run;
using Membership.Daemon.Configuration;
using Membership.Fuzz.Engine;

namespace Membership.Fuzz.Targets;

/// <summary>
/// Base class for fuzzing <c>mbr config import</c> with a Pacemaker file and a fixed corosync.conf. The daemon must accept the resulting
/// configuration.
/// </summary>
internal abstract class PacemakerTarget : FileParserTarget
{
    // Uses IP addresses instead of host names, so that the import performs no DNS lookups.
    private static ReadOnlySpan<byte> CorosyncConfiguration => """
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
        quorum {
            provider: corosync_votequorum
            two_node: 1
        }
        """u8;

    public override IReadOnlyList<byte[]> DictionaryTokens { get; } =
    [
        .. new[]
        {
            "pcmk_host_map", "pcmk_host_list", "pcmk_off_timeout", "pcmk_delay_max", "stonith-timeout", "stonith-enabled", "stonith-action",
            "passwd", "hostlist", "action", "plug", "n1", "n2", "n1.example.com", "external/ipmi", "fence_ipmilan", "fence_scsi", "****",
            "99999999999999999999", "0s", "3h", "\\\n", "\"", "'", ";", ":", ",", "=", "#",
            "&#10;", "&quot;", "&#x85;", "<!--", "\t", "\u2028",
        }.Select(Encoding.UTF8.GetBytes),
    ];

    public override int MaxInputBytes => 2048;

    // The command reads each file into a buffer of the largest size that it accepts.
    public override long GetAllocationLimit(int length) => (10_000L * length) + (16 * 1024 * 1024);

    public override int Run(ReadOnlySpan<byte> input)
    {
        using var output = new MemoryStream();
        var host = new CliHost(Stream.Null, output, Stream.Null) { Connector = new DaemonConnector(_ => null) };
        string[] files = [WriteTemporaryFile("corosync.conf", CorosyncConfiguration), WriteTemporaryFile("pacemaker", input)];
        try
        {
            ConfigImportCommand.Create(host).Parse(files)
                .InvokeAsync(new() { EnableDefaultExceptionHandler = false, ProcessTerminationTimeout = null }).GetAwaiter().GetResult();
        }
        catch (CliException)
        {
            return 1;
        }

        var errors = ConfigurationReader.Read("membership.yaml", output.ToArray(), null).Errors;
        return errors.Count == 0
            ? 0
            : throw new PropertyViolationException($"the daemon rejects the imported configuration: {errors[0].Path} {errors[0].Text}");
    }
}

/// <summary>Fuzzes the import of <c>crm configure show</c> output.</summary>
internal sealed class CrmImportTarget : PacemakerTarget
{
    public override string Name => "import/pacemaker-crm";

    public override IEnumerable<SeedInput> CreateSeedInputs() =>
    [
        YamlFuzzing.TextSeed(
            "switch", "primitive pdu stonith:fence_apc params ip=10.0.9.1 username=ha password=x pcmk_host_map=\"n1:1;n2:2,3\"\n"),
        YamlFuzzing.TextSeed("boards", """
            node 1: n1
            node 2: n2
            primitive b1 stonith:fence_ipmilan \
                params ip=10.0.9.11 username=ha pcmk_host_list=n1 pcmk_off_timeout=30s pcmk_delay_max=5 \
                op monitor interval=60s
            primitive b2 stonith:external/ipmi params hostname=n2 ipaddr=10.0.9.12 userid=ha passwd=x
            primitive pdu stonith:fence_apc params ip=10.0.9.1 pcmk_host_map="n1:1;n2:2"
            primitive vip IPaddr2 params ip=10.0.0.100
            location l1 b1 -inf: n1
            fencing_topology n1: b1 pdu n2: b2,pdu
            property cib-bootstrap-options: stonith-enabled=true stonith-timeout=60s

            """),
    ];
}

/// <summary>Fuzzes the import of Pacemaker's cluster information base (CIB) in XML.</summary>
internal sealed class CibImportTarget : PacemakerTarget
{
    private const string Device = """
        <primitive id="pdu" class="stonith" type="fence_apc"><instance_attributes id="a">
        <nvpair name="ip" value="10.0.9.1"/>
        <nvpair name="password" value="x"/>
        <nvpair name="pcmk_off_timeout" value="30s"/>
        <nvpair name="pcmk_host_map" value="n1:1;n2:2"/>
        </instance_attributes></primitive>
        """;

    public override string Name => "import/pacemaker-cib";

    public override IEnumerable<SeedInput> CreateSeedInputs() =>
    [
        YamlFuzzing.TextSeed("switch", $"<cib><configuration><resources>\n{Device}\n</resources></configuration></cib>\n"),
        YamlFuzzing.TextSeed("levels", $"""
            <cib><configuration>
            <crm_config><cluster_property_set id="o"><nvpair name="stonith-timeout" value="60s"/></cluster_property_set></crm_config>
            <nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
            <resources><clone id="c">
            {Device}
            </clone>
            <primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2"/>
            </resources>
            <constraints><rsc_location id="l" rsc="vip" node="n1" score="100"/></constraints>
            <fencing-topology>
            <fencing-level id="f1" target="n1" index="1" devices="pdu"/>
            <fencing-level id="f2" target-pattern="n[2]" index="1" devices="pdu"/>
            </fencing-topology>
            </configuration></cib>

            """),
    ];
}
