using System.Text;
using Membership.Cli.Import;
using Membership.Cli.Run;
using Membership.Configuration;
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
            "inf:", "-inf:", "INFINITY", "-INFINITY", "rule", "#uname", "meta", "target-role=Stopped", "clone-max=1", "( ", " )", ":stop",
            "Filesystem", "IPaddr2", "stonith-enabled=false", "id-ref", "bind", "fs", "vip", "web", "base",
            "&#10;", "&quot;", "&#x85;", "<!--", "\t", "\u2028",
        }.Select(Encoding.UTF8.GetBytes),
    ];

    public override int MaxInputBytes => 4096;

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

        // The notes invite the operator to uncomment the disabled resources, so that must give a valid file too.
        var enabled = Encoding.UTF8.GetString(output.ToArray())
            .Replace("\n  # - { name:", "\n  - { name:", StringComparison.Ordinal)
            .Replace("\n# resources:\n", "\nresources:\n", StringComparison.Ordinal);
        var errors = ConfigurationReader.Read("membership.yaml", output.ToArray(), null).Errors
            .Concat(ConfigurationReader.Read("membership.yaml", Encoding.UTF8.GetBytes(enabled), null).Errors).ToList();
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
        YamlFuzzing.TextSeed("resources", """
            node 1: n1 attributes rack=a utilization memory=8
            node 2: n2 attributes rack=b standby=on utilization memory=4
            rsc_template t ocf:heartbeat:mysql params test_passwd=x op monitor interval=5s timeout=2h OCF_CHECK_LEVEL=10
            primitive db @t params config="/etc/a;b" utilization memory=2 meta migration-threshold=2 op stop on-fail=block
            primitive fs Filesystem params device="-L data" directory=/srv/a fstype=xfs options=noatime run_fsck=force
            primitive nfs Filesystem params device="nas:/x" directory=/srv/b fstype=nfs
            primitive vip IPaddr2 params ip=10.0.0.100 cidr_netmask=24 nic=eth0 broadcast=10.0.0.255
            primitive web systemd:nginx meta priority=5
            primitive old lsb:old meta target-role=Stopped
            primitive gw ocf:pacemaker:ping params host_list=10.0.0.254
            primitive disk ocf:linbit:drbd
            group g fs db
            clone base nfs meta interleave=true
            clone gws gw meta interleave=true
            ms disks disk
            tag front vip web
            colocation c1 inf: vip web g
            colocation c2 inf: g base
            colocation c3 -inf: web old
            order o1 Mandatory: ( base gws ) g front
            order o2 inf: web:stop db:stop
            location l1 g rule -inf: not_defined pingd or pingd lte 0
            location l2 /^v/ 50: n2
            location l3 old rule -inf: rack ne a
            rsc_defaults resource-stickiness=10
            op_defaults timeout=30
            property placement-strategy=balanced no-quorum-policy=ignore

            """),
        YamlFuzzing.TextSeed("relations", """
            primitive a Dummy
            primitive b Dummy
            primitive c Dummy
            primitive d Dummy
            primitive e Dummy
            clone f e
            colocation x inf: a b
            colocation y inf: a c
            colocation z -inf: d c
            colocation w inf: b f
            order o a c
            location l a 5: n1
            location m d -inf: n2
            property stonith-enabled=false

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
        YamlFuzzing.TextSeed("resources", """
            <cib><configuration>
            <crm_config><cluster_property_set id="o"><nvpair name="placement-strategy" value="balanced"/></cluster_property_set></crm_config>
            <nodes><node id="1" uname="n1"><utilization><nvpair name="cpu" value="4"/></utilization></node>
            <node id="2" uname="n2"><instance_attributes><nvpair name="rack" value="a"/></instance_attributes></node></nodes>
            <resources>
            <template id="t" class="ocf" provider="heartbeat" type="Dummy">
            <operations id="ops"><op name="monitor" interval="10s" timeout="20s"/></operations></template>
            <group id="g">
            <primitive id="fs" class="ocf" provider="heartbeat" type="Filesystem"><instance_attributes id="i">
            <nvpair name="device" value="/dev/sdb"/>
            <nvpair name="directory" value="/srv/a"/>
            <nvpair id="p" name="options" value="ro"/>
            </instance_attributes></primitive>
            <primitive id="web" template="t"><utilization><nvpair name="cpu" value="1"/></utilization></primitive>
            </group>
            <primitive id="vip" template="t"><instance_attributes><nvpair id-ref="p" name="password"/></instance_attributes>
            <meta_attributes><nvpair name="target-role" value="Stopped"/></meta_attributes></primitive>
            <clone id="base"><primitive id="b" class="systemd" type="b"><operations id-ref="ops"/></primitive></clone>
            </resources>
            <constraints>
            <rsc_location id="l" rsc="base"><rule id="r" score="-INFINITY" boolean-op="or">
            <expression attribute="rack" operation="eq" value="a"/></rule></rsc_location>
            <rsc_location id="m" rsc="vip"><rule id-ref="r"/></rsc_location>
            <rsc_colocation id="c" rsc="g" with-rsc="base" score="INFINITY"/>
            <rsc_order id="s"><resource_set sequential="false"><resource_ref id="base"/><resource_ref id="g"/></resource_set>
            <resource_set><resource_ref id="vip"/></resource_set></rsc_order>
            </constraints>
            <rsc_defaults><meta_attributes><nvpair name="resource-stickiness" value="100"/></meta_attributes></rsc_defaults>
            </configuration></cib>

            """),
    ];
}
