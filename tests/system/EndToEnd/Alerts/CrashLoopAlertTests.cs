using System.Text.Json.Nodes;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Alerts;

/// <summary>A service with an address exits 3 s after each start, until it is repaired.</summary>
[Trait("Depth", "system")]
public sealed class CrashLoopAlertTests(ITestOutputHelper output)
{
    private const string Settings = $$"""
        timing: wan
        resources:
          - { name: job-ip, type: ip, address: 10.0.0.100/24 }
          - { name: job, type: process, with: job-ip, command: [/bin/sh, -c, "while sleep 3; do test ! -e /lab/broken || exit 3; done"] }
        alerts:
          - {{LabAlertmanager.Receiver}}
          - { name: script, command: [/bin/sh, -c, "cat >>/lab/messages"] }
        """;

    [LabFact]
    public async Task Crash_loop_is_one_incident_that_its_recovery_resolves_after_a_power_loss_of_the_sender()
    {
        using var lab = new DebianLab(output.WriteLine);
        var monitor = new LabAlertmanager(lab);
        lab.StartCluster(Settings, hasFencing: false);
        await lab.WaitUntilAsync("n1", "mbr check problems && mbr alert test monitor");

        lab.Run("n1", "touch /lab/broken");
        await monitor.WaitForAsync(TimeSpan.FromMinutes(1), "service:job warning");
        await monitor.WaitForAsync(TimeSpan.FromMinutes(5), "service:job critical");
        await lab.WaitUntilAsync("n1", "grep -q critical /lab/messages");
        var (messages, sender) = (ReadMessages(lab), $"{ReadMessages(lab)[^1]["sender"]}");
        lab.PowerOff(sender);
        await monitor.WaitForAsync(TimeSpan.FromMinutes(1), $"node:{sender} warning", "service:job critical");
        File.Delete(Path.Join(lab.SharedDirectory, "broken"));
        await monitor.WaitForAsync(TimeSpan.FromMinutes(3), $"node:{sender} warning");
        lab.PowerOn(sender);
        await monitor.WaitForAsync(TimeSpan.FromMinutes(2));

        output.WriteLine(string.Join('\n', ReadMessages(lab).Select(static each => each["text"])));
        Assert.InRange(messages.Count, 2, 4);
        var events = ReadMessages(lab).SelectMany(static each => each["events"]!.AsArray())
            .Where(static each => $"{each!["about"]}" == "job")
            .ToLookup(static each => $"{each!["kind"]}", static each => $"{each!["node"]}");
        Assert.Single(events["resource-failed"]);
        Assert.Equal(Assert.Single(events["incident-ended"]), events["resource-moved"].Last());
        await lab.WaitUntilRunningAsync("job", events["resource-moved"].Last());
    }

    private static List<JsonNode> ReadMessages(DebianLab lab) =>
        [.. File.ReadLines(Path.Join(lab.SharedDirectory, "messages")).Select(static line => JsonNode.Parse(line)!)];
}
