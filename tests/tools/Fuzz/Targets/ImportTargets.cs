using System.Text;
using Membership.Configuration;
using Membership.Fuzz.Engine;
using Membership.Import;
using Membership.Import.Balancers;
using Membership.Import.Heartbeat;
using Membership.Import.Routers;
using Membership.Text;

namespace Membership.Fuzz.Targets;

/// <summary>
/// Base class for fuzzing the import of another product's files. A successful import must produce a configuration that the daemon accepts.
/// </summary>
internal abstract class ImportTarget : FuzzTarget
{
    /// <summary>The import options, including the nodes, that all import targets use.</summary>
    protected static readonly ImportOptions DefaultOptions = new(
        null, [new ExplicitNode("n1", ["10.0.0.1:5405"]), new ExplicitNode("n2", ["10.0.0.2:5405"])],
        new Dictionary<string, IReadOnlyList<System.Net.IPAddress>>());

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["imported", "refused"];

    public override bool IsText => true;

    public override bool StoresSeedsInCorpus => false;

    // A one-letter word becomes a resource of eight lines, which are then parsed as a configuration. Two input characters can therefore
    // cost 20 KB.
    public override long GetAllocationLimit(int length) => (10_000L * length) + (1024 * 1024);

    public override int MinExecutionsPerSecond => 0;

    public override int CampaignWeight => 2;

    public override int Run(ReadOnlySpan<byte> input)
    {
        var notes = new List<ImportNote>();
        if (Translate(input.ToArray(), notes) is not { } imported)
            return notes.Exists(static note => note.IsError)
                ? 1
                : throw new PropertyViolationException("the import returned neither a configuration nor an error");
        var read = ConfigurationReader.Read("membership.yaml", Encoding.UTF8.GetBytes(imported.Render(notes)), null);
        return read.Errors.Count == 0
            ? 0
            : throw new PropertyViolationException($"the imported configuration is invalid: {read.Errors[0].Path} {read.Errors[0].Text}");
    }

    protected abstract ImportedConfiguration? Translate(byte[] input, List<ImportNote> notes);
}

/// <summary>Fuzzes the heartbeat import. The input is ha.cf, a separator line, and haresources.</summary>
internal sealed class HeartbeatImportTarget : ImportTarget
{
    private const string FileSeparator = "%%\n";

    public override string Name => "import/heartbeat";

    public override IReadOnlyList<byte[]> DictionaryTokens { get; } = [.. new[]
    {
        "node n1 n2\n", "bcast eth0\n", "ucast eth0 10.0.0.1\n", "keepalive ", "deadtime ", "initdead ", "auto_failback on\n", "ping ",
        "respawn hacluster /usr/lib/heartbeat/ipfail\n", "stonith_host * ", "crm yes\n", FileSeparator,
        "n1 ", "n2 ", "10.0.0.100", "/24", "/eth0", "/10.0.0.255", "IPaddr::", "IPaddr2::", "IPv6addr::", "fd00::1/64", "::", "Filesystem",
        "drbddisk::r0", "httpd", "\\\n", "500ms", "\"", "#",
    }.Select(Encoding.ASCII.GetBytes)];

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return YamlFuzzing.TextSeed(
            "pair", $"node n1 n2\nbcast eth0\ndeadtime 10\ninitdead 60\nauto_failback off\n{FileSeparator}n1 10.0.0.100 httpd\n");
        yield return YamlFuzzing.TextSeed(
            "forms",
            $"node n1,n2\nucast eth0 10.0.0.1\nping 10.0.0.9\nrespawn root /x/ipfail\n{FileSeparator}n1 drbddisk::r0 "
            + $"Filesystem::/dev/drbd0::/data 10.0.0.100/24/eth0\nn2 IPv6addr::fd00::1/64/eth0 x::a::b\n");
        yield return YamlFuzzing.TextSeed("nobody", $"bcast eth0\n{FileSeparator}n1 x\n");
    }

    protected override ImportedConfiguration? Translate(byte[] input, List<ImportNote> notes)
    {
        var separatorIndex = input.AsSpan().IndexOf(Encoding.ASCII.GetBytes(FileSeparator));
        var (main, groups) = separatorIndex < 0 ? (input, []) : (input[..separatorIndex], input[(separatorIndex + FileSeparator.Length)..]);
        var host = new HeartbeatNodeFiles(
            "ha.d", HeartbeatFile.ReadDirectives("ha.cf", main), HeartbeatFile.ReadHaresources("haresources", groups),
            HeartbeatFile.ReadAuthkeys("authkeys", "auth 1\n1 crc\n"u8.ToArray()), UnixFileMode.UserRead);
        return HeartbeatImport.Run([host], DefaultOptions, notes);
    }
}

/// <summary>Fuzzes the import of keepalived.conf and of any file that configures ucarp.</summary>
internal sealed class KeepalivedUcarpTarget : ImportTarget
{
    private const string CoexistMarker = "#coexist\n";

    public override string Name => "import/routers";

    public override IReadOnlyList<byte[]> DictionaryTokens { get; } = [.. new[]
    {
        "vrrp_instance ", "vrrp_sync_group ", "vrrp_script ", "virtual_ipaddress ", "track_script ", "group ", "{\n", "}\n",
        "script \"/bin/true\"\n", "state MASTER\n", "interface eth0\n", "priority 100\n", "advert_int 1\n", "preempt_delay 300\n",
        "notify_master \"/bin/x a\"\n", "notify /bin/y\n", "10.0.0.100", "/24", " dev ", " label ", "fd00::1", "ucarp ", "-i eth0 ",
        "-s 10.0.0.1 ", "-a 10.0.0.100 ", "--addr=", "--preempt ", "-k 100 ", "\\\n", "iface eth0 inet static\n",
        "ucarp-vip ", "ucarp-vid 1\n", "VIP_ADDRESS=", "OPTIONS=", "\"", "#", "!", CoexistMarker, "use_vmac\n", "version 3\n", "fe80::1",
        "@n1 ", "@^n1 ", "$A", "$A=", "~SEQ(A, 2) ", "~LST(A, 1, 2) ", "lb_kind DR\n", "protocol UDP\n", "inhibit_on_failure\n", "-102",
        "DNS_CHECK\n", "SMTP_CHECK\n", "quorum 2\n", "notify_up /bin/u\n", " weight -20", " reverse", "virtual_rules ", "'", " | ", " 0 ",
    }.Select(Encoding.ASCII.GetBytes)];

    // A macro or a range of a few characters can expand up to the preprocessor's limit, or to 500 resources.
    public override long GetAllocationLimit(int length) => base.GetAllocationLimit(length) + (256 << 20);

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return YamlFuzzing.TextSeed(
            "keepalived",
            "vrrp_script s {\nscript \"killall -0 x\"\n}\nvrrp_sync_group G {\ngroup { A B }\n}\nvrrp_instance A {\n"
            + "virtual_ipaddress { 10.0.0.100/24 dev eth1 }\ntrack_script { s }\nnotify_master \"/bin/x a\"\n}\nvrrp_instance B {\n"
            + "virtual_ipaddress {\n10.0.0.101\n}\n}\n");
        yield return YamlFuzzing.TextSeed(
            "gateway",
            CoexistMarker + "vrrp_instance A {\ninterface eth0\nvirtual_router_id 5\nuse_vmac\nadvert_int 2\nunicast_src_ip 10.0.0.1\n"
            + "unicast_peer { 10.0.0.2 }\nauthentication {\nauth_type PASS\nauth_pass x\n}\nvirtual_ipaddress {\n10.0.0.100\n10.0.0.101\n}\n"
            + "virtual_routes {\nsrc 10.0.0.100 10.2.0.0/16 via 10.0.0.9 table 7 metric 1\ndefault via fe80::9 dev eth1\n}\n}\n");
        yield return YamlFuzzing.TextSeed(
            "macros",
            "$M=\\\nvrrp_instance V$N { \\\ninterface eth$N \\\nvirtual_router_id $N \\\nuse_vmac \\\n@n2 priority 9 \\\n"
            + "virtual_ipaddress { fe80::$N/64 } }\n~SEQ(N, 1, 2) $M\n");
        yield return YamlFuzzing.TextSeed(
            "balancer",
            "virtual_server_group G { 10.0.0.100-101 80 }\nvirtual_server group G {\ndelay_loop 6\npersistence_timeout 50\n"
            + "sorry_server 127.0.0.1 81\nvirtualhost a.example\nreal_server 10.0.0.11 81 {\nweight 2\n"
            + "SSL_GET {\nurl {\npath /a\nstatus_code 200-301\nregex ok\n}\nconnect_ip 10.0.1.11\nconnect_port 82\nretry 2\n}\n}\n"
            + "real_server 10.0.0.12 80 { MISC_CHECK { misc_path \"/bin/c a\" } }\n}\n");
        yield return YamlFuzzing.TextSeed("carp", CoexistMarker + "ucarp -i eth0 -v 1 -p x -a 10.0.0.100 -b 0 -k 100\n");
        yield return YamlFuzzing.TextSeed("command", "ucarp -i eth0 -s 10.0.0.1 -v 1 -p x -a 10.0.0.100 -u /up -d /down -zB\n");
        yield return YamlFuzzing.TextSeed("stanza", "iface eth0 inet static\naddress 10.0.0.1\nucarp-vid 1\nucarp-vip 10.0.0.100\n");
        yield return YamlFuzzing.TextSeed("settings", "VIP_ADDRESS=\"10.0.0.100\"\nOPTIONS=\"-P -k 3\"\n");
        yield return YamlFuzzing.TextSeed("nothing", "global_defs {\n}\n");
    }

    protected override ImportedConfiguration? Translate(byte[] input, List<ImportNote> notes)
    {
        var text = TextFileDecoder.Decode(input);
        IImportableConfiguration files = KeepalivedFile.Recognizes(text)
            ? new KeepalivedConfiguration([("keepalived.conf", KeepalivedFile.ReadLines("keepalived.conf", input))])
            : new UcarpConfiguration("rc.local", [("rc.local", UcarpFile.Read("rc.local", text))]);
        return files.Translate(DefaultOptions with { Coexists = text.Contains(CoexistMarker, StringComparison.Ordinal) }, notes);
    }
}

/// <summary>Fuzzes the import of ldirectord.cf.</summary>
internal sealed class LdirectordImportTarget : ImportTarget
{
    public override string Name => "import/ldirectord";

    public override IReadOnlyList<byte[]> DictionaryTokens { get; } = [.. new[]
    {
        "virtual=", "\treal=", "\tfallback=", "10.0.0.100", "10.0.0.1", "127.0.0.1", "[::1]", ":80", ":0", "->", " gate", " masq", " ipip",
        "\tchecktype=ping\n", "\tchecktype=3\n", "\tprotocol=udp\n", "\tservice=https\n", "\tscheduler=sh\n", "quiescent=no\n", "\"", "#",
        "\tservice=dns\n", "\tservice=smtp\n", "fallbackcommand=/bin/f\n", ":21",
    }.Select(Encoding.ASCII.GetBytes)];

    // One range of addresses becomes up to 1,024 servers, each with a check of its own.
    public override long GetAllocationLimit(int length) => 256 * base.GetAllocationLimit(length);

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return YamlFuzzing.TextSeed(
            "web",
            "checkinterval=2\nvirtual=10.0.0.100:80\n\treal=10.0.0.11->10.0.0.13:80 gate 2\n\treal=10.0.0.14 gate \"a\", \"b\"\n"
            + "\tfallback=127.0.0.1:80\n\trequest=\"up\"\n\treceive=\"ok\"\n\tvirtualhost=a.example\n\tpersistent=60\n\tcheckport=81\n");
        yield return YamlFuzzing.TextSeed(
            "external", "virtual6=[fd00::100]:25\n\treal6=[fd00::11]:26 masq\n\tchecktype=external\n\tcheckcommand=/bin/c\n");
        yield return YamlFuzzing.TextSeed("mark", "virtual=1\n\treal=10.0.0.11 ipip\n");
    }

    protected override ImportedConfiguration? Translate(byte[] input, List<ImportNote> notes) =>
        new LdirectordConfiguration([(LdirectordFile.FileName, TextFileDecoder.Decode(input))]).Translate(DefaultOptions, notes);
}
