namespace Membership.Cli.Tests;

/// <summary>Tests that a tracked script with a weight moves an address exactly if it did under keepalived.</summary>
public sealed class TrackWeightImportTests : IDisposable
{
    private const string Group = "}\nvrrp_instance W {\nvirtual_ipaddress { 10.0.0.101 }\n}\nvrrp_sync_group G {\ngroup { V W }\n";

    private readonly RouterImportHarness _harness = new();

    public void Dispose() => _harness.Dispose();

    [Theory]
    [InlineData(-20, "", true, "Its failure alone is enough")]
    [InlineData(11, "", true, "Its failure alone is enough")]
    [InlineData(-10, "", false, "the weights (10) do not exceed the difference in priority (10)")]
    [InlineData(-6, "track_interface { eth1 weight -6 }", true, "only together with other failures")]
    [InlineData(-20, "nopreempt", false, "with nopreempt on all nodes")]
    [InlineData(-20, "@lb1 nopreempt", true, "Its failure alone is enough")]
    [InlineData(-20, "@lb1 priority 255", false, "keepalived ignores weights at priority 255")]
    [InlineData(-20, Group, false, "keepalived ignores the weights of an instance in a sync group")]
    [InlineData(-20, Group + "sync_group_tracking_weight", true, "Its failure alone is enough")]
    public async Task Weight_becomes_a_probe_only_if_it_could_move_the_address(int weight, string lines, bool isProbe, string note)
    {
        var text = await _harness.ImportAsync(Format(weight, $"@lb1 priority 110\n@lb2 priority 100\n{lines}"));

        Assert.Equal(isProbe, text.Contains(", probes: [{ command: ['/etc/check']", StringComparison.Ordinal));
        Assert.Contains(note, text, StringComparison.Ordinal);
        Assert.DoesNotContain("health:", text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Several_scripts_keep_their_schedules_and_weights()
    {
        var text = await _harness.ImportAsync(
            "vrrp_script t {\nscript \"/etc/other 'a b'\"\ninterval 5\nfall 3\nrise 2\nweight 7\n}\n"
            + Format(-6, "@lb1 priority 110\n@lb2 priority 100\ntrack_script { t }"));

        Assert.Contains(
            "probes: [{ command: ['/etc/check'], every: 1s, timeout: 1s, fall: 1, rise: 1, weight: 6 }, "
            + "{ command: ['/etc/other', 'a b'], every: 5s, timeout: 5s, fall: 3, rise: 2, weight: 7 }], probe_tolerance: 10",
            text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Weight_is_kept_if_the_other_priority_is_unknown() =>
        Assert.Matches("(?s), probes: .*specify every node's file", await _harness.ImportAsync(Format(2, "")));

    private static string Format(int weight, string lines) =>
        $"vrrp_script s {{\nscript /etc/check\nweight {weight}\n}}\n"
        + $"vrrp_instance V {{\nvirtual_ipaddress {{ 10.0.0.100 }}\ntrack_script {{ s }}\n{lines}\n}}\n";
}
