using System.Text.Json;
using System.Text.RegularExpressions;
using Membership.Daemon.Infrastructure;

namespace Membership.Daemon.Tests.Telemetry;

/// <summary>Tests that the dashboard, alert rules and systemd units in packaging/ match the daemon that they ship with.</summary>
public sealed partial class PackagingTests
{
    internal static readonly string PackagingDirectory = Path.Combine(FindRepositoryRoot(), "packaging");
    internal static readonly string AlertRulesPath = Path.Combine(PackagingDirectory, "prometheus", "membership.rules.yml");
    internal static readonly string[] AlertRuleTestPaths = Directory.GetFiles(Path.Combine(PackagingDirectory, "prometheus"), "*.test.yml");

    [Fact]
    public async Task Every_metric_used_by_the_alert_rules_and_dashboard_is_exported()
    {
        await using var node = await TelemetryTestNode.StartAsync(nodes: 2);
        node.Counters.RecordDeniedCall("membership.v1.AdminService/SetVotes", "read");
        node.CertificateTimeToExpiry = static () => TimeSpan.FromDays(20);
        node.WitnessGranted = static () => true;
        // A quorate one-node cluster, because a node without quorum exports no resource metrics.
        await using var runner = await TelemetryTestNode.StartAsync(ResourceMetricTests.ResourcesSection);
        await ResourceMetricTests.SimulateResourceStartAsync(runner);
        var exported = ExportedMetricNameRegex()
            .Matches((await node.GetAsync("metrics")).Text + (await runner.GetAsync("metrics")).Text)
            .Select(found => found.Groups["name"].Value)
            .ToHashSet();

        var rules = AlertExpressionRegex().Matches(await File.ReadAllTextAsync(AlertRulesPath)).Select(found => found.Value);
        var referenced = rules.Concat(ReadDashboardExpressions())
            .SelectMany(text => MetricNameRegex().Matches(text))
            .Select(found => found.Value)
            .ToHashSet();

        Assert.True(referenced.Count > 20, string.Join(' ', referenced));
        Assert.Empty(referenced.Except(exported));
    }

    [Fact]
    public async Task Alert_rules_and_documented_alerts_match()
    {
        var rules = await File.ReadAllTextAsync(AlertRulesPath);
        var alerts = AlertNameRegex().Matches(rules).Select(found => found.Groups["name"].Value).ToList();
        var documented = AnchorRegex()
            .Matches(await File.ReadAllTextAsync(Path.Combine(FindRepositoryRoot(), "docs/reference/metrics.md")))
            .Select(found => found.Groups["name"].Value);

        Assert.Equal(alerts, documented);
        Assert.All(alerts, alert =>
            Assert.Contains($"docs/reference/metrics.md#{alert.ToLowerInvariant()}\n", rules, StringComparison.Ordinal));
    }

    [Fact]
    public async Task Every_alert_has_a_rule_test_that_makes_it_fire()
    {
        var test = string.Concat(AlertRuleTestPaths.Select(File.ReadAllText));

        foreach (Match alert in AlertNameRegex().Matches(await File.ReadAllTextAsync(AlertRulesPath)))
            Assert.Matches($@"alertname: {alert.Groups["name"].Value}\n\s+exp_alerts:\n\s+- exp_labels", test);
    }

    [Fact]
    public async Task Daemon_unit_enables_readiness_notification_and_the_watchdog_and_uses_the_default_paths()
    {
        var unit = await File.ReadAllLinesAsync(Path.Combine(PackagingDirectory, "systemd", "membershipd.service"));

        Assert.Contains("Type=notify", unit);
        Assert.Contains(unit, line => line.StartsWith("WatchdogSec=", StringComparison.Ordinal));
        Assert.Contains("LimitNICE=-5", unit);
        Assert.Contains(unit, line =>
            line.StartsWith("ExecStart=", StringComparison.Ordinal) && line.Contains(CommandLine.DefaultConfig, StringComparison.Ordinal));
        Assert.Equal("/run/membership/api.sock", CommandLine.DefaultSocket);
        Assert.Contains("RuntimeDirectory=membership", unit);
        Assert.Contains("RuntimeDirectoryPreserve=yes", unit);
        Assert.Contains("StateDirectory=membership", unit);
        Assert.Equal("/var/lib/membership", CommandLine.DefaultStateDirectory);
    }

    [Fact]
    public async Task Witness_unit_uses_the_documented_command_and_the_same_hardening_as_the_daemon_unit()
    {
        var unit = await File.ReadAllLinesAsync(Path.Combine(PackagingDirectory, "systemd", "membership-witness.service"));
        var daemon = await File.ReadAllLinesAsync(Path.Combine(PackagingDirectory, "systemd", "membershipd.service"));
        var manual = await File.ReadAllTextAsync(Path.Combine(FindRepositoryRoot(), "docs/recipes/two-node.md"));

        Assert.Contains("Type=notify", unit);
        var command = Assert.Single(unit, line => line.StartsWith("ExecStart=", StringComparison.Ordinal))["ExecStart=/usr/sbin/".Length..];
        Assert.Contains($"\n{command}\n", manual, StringComparison.Ordinal);
        Assert.Equal(
            $"membershipd --witness --config {CommandLine.DefaultWitnessConfig} --state-dir {CommandLine.DefaultWitnessStateDirectory}",
            command);
        Assert.Contains($"StateDirectory={Path.GetFileName(CommandLine.DefaultWitnessStateDirectory)}", unit);
        Assert.Equal(GetHardeningSettings(daemon), GetHardeningSettings(unit).Except(["ProtectClock=yes"]));
        Assert.NotEmpty(GetHardeningSettings(unit));
    }

    [Fact]
    public async Task Keeper_unit_leaves_resources_running_on_restart_and_neither_unit_restarts_the_other()
    {
        var unit = await File.ReadAllLinesAsync(Path.Combine(PackagingDirectory, "systemd", "membership-keeper.service"));
        var daemon = await File.ReadAllLinesAsync(Path.Combine(PackagingDirectory, "systemd", "membershipd.service"));

        string[] needed =
        [
            "ExecStart=/usr/sbin/membership-keeper", "KillMode=process", "Restart=always", "RestartSec=100ms",
            "RuntimeDirectoryPreserve=yes", "NotifyAccess=main", "WatchdogSec=10", "WatchdogSignal=SIGKILL", "FileDescriptorStoreMax=1",
        ];
        Assert.Empty(needed.Except(unit));
        Assert.Contains($"RuntimeDirectory={Path.GetFileName(CommandLine.DefaultKeeperDirectory)}", unit);
        Assert.Contains($"ReadWritePaths=-{CommandLine.DefaultKeeperDirectory}", daemon);
        Assert.Contains("Wants=network-online.target membership-keeper.service", daemon);
        Assert.Contains("After=network-online.target membership-keeper.service", daemon);
        Assert.DoesNotContain(unit.Concat(daemon), line =>
            line.StartsWith("Requires=", StringComparison.Ordinal) || line.StartsWith("BindsTo=", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Daemon_unit_is_ordered_after_slow_services_only_through_its_target()
    {
        var daemon = await File.ReadAllLinesAsync(Path.Combine(PackagingDirectory, "systemd", "membershipd.service"));
        var target = await File.ReadAllTextAsync(Path.Combine(PackagingDirectory, "systemd", "membership-resources.target"));

        Assert.Equal(
            ["After=network-online.target membership-keeper.service", "After=membership-resources.target"],
            daemon.Where(static line => line.StartsWith("After=", StringComparison.Ordinal)));
        Assert.Contains("Wants=membership-resources.target", daemon);
        Assert.Contains("After=docker.service", target, StringComparison.Ordinal);
    }

    private static IEnumerable<string> GetHardeningSettings(string[] unit) =>
        unit.Where(line =>
            line.Split('=')[0] is "NoNewPrivileges" or "PrivateTmp" or "LockPersonality"
            || line.StartsWith("Protect", StringComparison.Ordinal) || line.StartsWith("Restrict", StringComparison.Ordinal));

    private static List<string> ReadDashboardExpressions()
    {
        using var dashboard = JsonDocument.Parse(File.ReadAllText(Path.Combine(PackagingDirectory, "grafana", "membership.json")));
        List<string> found = [];
        Collect(dashboard.RootElement, found);
        return found;
    }

    private static void Collect(JsonElement element, List<string> found)
    {
        switch (element.ValueKind)
        {
            case JsonValueKind.Object:
                foreach (var property in element.EnumerateObject())
                {
                    // Not null, because the value is a string.
                    if (property.Name is "expr" or "query" && property.Value.ValueKind == JsonValueKind.String)
                        found.Add(property.Value.GetString()!);
                    else Collect(property.Value, found);
                }
                break;
            case JsonValueKind.Array:
                foreach (var item in element.EnumerateArray()) Collect(item, found);
                break;
        }
    }

    private static string FindRepositoryRoot()
    {
        var directory = new DirectoryInfo(AppContext.BaseDirectory);
        while (!File.Exists(Path.Combine(directory.FullName, "Membership.sln")))
            directory = directory.Parent ?? throw new InvalidOperationException("the test directory is not inside the repository");
        return directory.FullName;
    }

    [GeneratedRegex("(?m)^(?<name>[a-z_]+)[{ ]")]
    private static partial Regex ExportedMetricNameRegex();

    [GeneratedRegex(@"(?<![{,] ?)\b(membership|process|dotnet)_[a-z_]+(?=[{\[) ]|$)|\btarget_info\b")]
    private static partial Regex MetricNameRegex();

    [GeneratedRegex("(?m)(?<=^ +expr: ).*$")]
    private static partial Regex AlertExpressionRegex();

    [GeneratedRegex(@"(?m)^\s+- alert: (?<name>\w+)$")]
    private static partial Regex AlertNameRegex();

    [GeneratedRegex("<a id=\"(?<anchor>[a-z]+)\"></a>`(?<name>\\w+)`")]
    private static partial Regex AnchorRegex();
}
