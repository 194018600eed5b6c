using System.Net;
using Membership.Import;
using Membership.Settings;

namespace Membership.Cli.Tests;

/// <summary>Tests the import of ucarp's options and of the virtual IP that its up script actually configures.</summary>
public sealed class UcarpImportTests : IDisposable
{
    private const string Command = "ucarp -i eth0 -s 10.0.0.1 -v 1 -p geheim -a 10.0.0.100 -z";

    private const string Settings = "NIC=eth3\nexport VIP=\"10.0.0.100\"  # shared\nMASK=255.255.254.0\nSECRET='geheim'\n";

    private const string Interfaces = """
        iface eth0 inet static
          address 10.0.0.1
          netmask 255.255.255.0
          ucarp-vid 1
          ucarp-vip 10.0.0.100
          ucarp-password geheim

        iface eth0:ucarp inet static
          address 10.0.0.100
          netmask 255.255.255.255

        """;

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    private async Task<MbrRun> Run(string text, string? script = null, string? source = null)
    {
        await File.WriteAllTextAsync(_scratch["old"], text);
        var host = new LocalHostFacts("gate1", [], static _ => false)
        {
            ReadText = path => path == "/etc/vip-up.sh" ? script : path == "/etc/ucarp/ucarp.conf" ? Settings : null,
        };
        return await MbrRun.RunWithSetupAsync(
            new MbrSetup(new FakeConnector()) { Time = TimeProvider.System, Host = host }, "config", "import", source ?? _scratch["old"],
            "--nodes", "gate1=10.0.0.1,gate2=10.0.0.2");
    }

    [Fact]
    public async Task Directory_with_settings_and_scripts_that_include_them_is_imported()
    {
        await File.WriteAllTextAsync(_scratch["ucarp.conf"], Settings);

        var run = await Run(
            "#!/bin/sh\n. /etc/ucarp/ucarp.conf\nucarp -i $NIC -s 10.0.0.1 -v 1 -p \"$SECRET\" -a ${VIP} -z -u /etc/vip-up.sh\n",
            "source /etc/ucarp/ucarp.conf\nifconfig $NIC:0 $VIP netmask $MASK\n", _scratch.Folder);

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Contains("address: \"10.0.0.100/23\", interface: \"eth3\"", run.Output, StringComparison.Ordinal);
        Assert.DoesNotMatch("geheim|does more than", run.Output + run.Error);
    }

    [Theory]
    [InlineData("VIP=10.0.0.100\n[ -e /x ] && VIP=10.0.0.101")]
    [InlineData("VIP=10.0.0.100\n. /no/such/file")]
    [InlineData("if [ -e /x ]; then\n  VIP=10.0.0.100\nfi")]
    public async Task Variable_without_a_certain_value_is_not_guessed(string lines) =>
        Assert.Contains("needs shell expansion", (await Run($"{lines}\nucarp -i eth0 -v 1 -a $VIP\n")).Error, StringComparison.Ordinal);

    [Fact]
    public async Task Up_script_with_unknown_variables_is_not_suggested_as_a_hook()
    {
        var run = await Run($"{Command} -u /etc/vip-up.sh\n", "ifconfig $ALIAS $ADDRESS netmask $MASK");

        Assert.Contains("configures an address from variables whose values are unknown", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("type: hook", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(
        "#!/bin/sh\nexec 2>/dev/null\n/sbin/ip address add \"$2\"/32 dev \"$1\"", "address: \"10.0.0.100/32\", interface: \"eth0\"")]
    [InlineData("ip -4 a add dev $1 ${2}/24; arping -q -c 1 -I $1 $2", "address: \"10.0.0.100/24\", interface: \"eth0\"")]
    [InlineData("exec /sbin/ifconfig $1:254 $2 netmask 255.255.0.0 up", "\"10.0.0.100/16\", interface: \"eth0\", label: \"eth0:254\"")]
    [InlineData("ip addr add $2/24 dev $1 label $1:vip", "address: \"10.0.0.100/24\", interface: \"eth0\", label: \"eth0:vip\"")]
    [InlineData(
        "ip addr add $2/24 dev $1 && ip addr add 172.16.0.9/16 dev eth1",
        "name: \"10.0.0.100-2\", type: ip, address: \"172.16.0.9/16\", interface: \"eth1\", same_node_as: \"10.0.0.100\"")]
    [InlineData(
        "ip=$2\nif [[ ! $ip =~ / ]]; then\n  ip=$ip/32\nfi\nif ! ip addr show $1 | grep -wq $ip; then\n  ip addr add $ip dev $1\nfi",
        "address: \"10.0.0.100/32\", interface: \"eth0\"")]
    public async Task Virtual_IP_and_interface_are_read_from_the_up_script(string script, string expected)
    {
        var run = await Run($"{Command} -u /etc/vip-up.sh\n", script);

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Contains(expected, run.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("action needed: /etc/vip-up.sh", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(
        "ip addr add $2/24 dev $1\nsystemctl start squid", "address: \"10.0.0.100/24\"",
        "action needed: /etc/vip-up.sh: the script does more than configure addresses")]
    [InlineData(
        "ip addr add 10.0.0.200/24 dev $1", "address: \"10.0.0.200/24\"",
        "action needed: --addr is 10.0.0.100, but /etc/vip-up.sh sets 10.0.0.200/24")]
    [InlineData(
        null, "address: \"10.0.0.100\", interface",
        "action needed: /etc/vip-up.sh: the cluster configures the virtual IP itself. If the script does more")]
    public async Task Up_script_that_does_more_differs_or_is_unreadable_is_reported_as_action_needed(
        string? script, string expected, string expectedNote)
    {
        var run = await Run($"{Command} -u /etc/vip-up.sh\n", script);

        Assert.Contains(expected, run.Output, StringComparison.Ordinal);
        Assert.Contains(expectedNote, run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "timing: { token: 2222ms }", "failback: always", false)]
    [InlineData("  ucarp-master yes\n  ucarp-deadratio 10\n", "timing: { token: 8703ms }", "prefer: [\"gate1\"], failback: always", true)]
    [InlineData("  ucarp-master on\n", "address: \"10.0.0.100/32\"", "prefer: [\"gate1\"], failback: always", true)]
    [InlineData("  ucarp-master no\n", "address: \"10.0.0.100/32\"", "failback: always", false)]
    [InlineData("  ucarp-master 0\n", "address: \"10.0.0.100/32\"", "failback: always", false)]
    public async Task Ucarp_options_in_the_interfaces_file_are_interpreted_as_on_Debian(
        string extra, string expected, string policy, bool hasPolicy)
    {
        var run = await Run(Interfaces.Replace("  ucarp-vid 1\n", $"  ucarp-vid 1\n{extra}", StringComparison.Ordinal));

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Contains(expected, run.Output, StringComparison.Ordinal);
        Assert.Equal(hasPolicy, run.Output.Contains(policy, StringComparison.Ordinal));
        // Debian's script always passes --shutdown.
        Assert.DoesNotContain("--shutdown, ucarp leaves", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Interface_stanza_address_takes_precedence_over_ucarp_vip()
    {
        var run = await Run(Interfaces.Replace("address 10.0.0.100", "address 10.0.0.111", StringComparison.Ordinal));

        Assert.Contains("address: \"10.0.0.111/32\", interface: \"eth0\"", run.Output, StringComparison.Ordinal);
        Assert.Contains("--addr is 10.0.0.100, but /etc/network/interfaces sets 10.0.0.111/32", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Prefix_length_and_interface_come_from_the_host_that_holds_the_virtual_IP()
    {
        await File.WriteAllTextAsync(_scratch["old"], Command);
        var host = new LocalHostFacts("gate1", [new LocalAddress("eth0.7", IPAddress.Parse("10.0.0.100"), 29)], static _ => false);

        var run = await MbrRun.RunWithSetupAsync(
            new MbrSetup(new FakeConnector()) { Time = TimeProvider.System, Host = host }, "config", "import", _scratch["old"], "--nodes",
            "gate1=10.0.0.1,gate2=10.0.0.2");

        Assert.Contains("address: \"10.0.0.100/29\", interface: \"eth0.7\"", run.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(
        "-u /etc/vip-up.sh -d /etc/vip-down.sh -x 24", "run this on the node that held the address: /etc/vip-down.sh eth0 10.0.0.100 24")]
    [InlineData("", "run this on the node that held the address: ip address delete 10.0.0.100 dev eth0")]
    public async Task Without_the_shutdown_option_the_import_explains_how_to_remove_the_leftover_virtual_IP(string extra, string expected)
    {
        var run = await Run($"{Command.Replace(" -z", "", StringComparison.Ordinal)} {extra}\n");

        Assert.Contains(expected, run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("-S", 0, "changed: --ignoreifstate: a virtual IP whose interface has no carrier counts as failed")]
    [InlineData("-M -m 224.0.0.19 --passfile=/etc/carp", 0, "--mcast, --nomcast: nodes authenticate each other with the cluster key")]
    [InlineData("-n -D -f daemon -B", 0, "--debug, --daemonize, --facility: membershipd logs to the journal")]
    [InlineData("\u2013preempt", 0, "action needed: \u2013preempt: ignored by ucarp and by the import; options begin with -")]
    [InlineData("--prempt", 65, "error: --prempt is not a ucarp option")]
    [InlineData("--adv=3", 65, "error: --adv is not a ucarp option")]     // The prefix is ambiguous: advbase or advskew.
    [InlineData("-q", 65, "error: -q is not a ucarp option")]
    [InlineData("-r often", 65, "error: --deadratio is often, but must be a number")]
    public async Task Ucarp_option_without_an_equivalent_is_reported_and_an_invalid_one_is_rejected(
        string option, int exitCode, string expected)
    {
        var run = await Run($"{Command} {option}\n");

        Assert.Equal(exitCode, run.ExitCode);
        Assert.Contains(expected, run.Error, StringComparison.Ordinal);
    }
}
