using System.Text.Json.Nodes;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Alerts;

/// <summary>Alerts from hosts with the packaged units, to a webhook, a command and Debian's mail agent dma.</summary>
[Trait("Depth", "system")]
public sealed class AlertTests(ITestOutputHelper output)
{
    private const string Resources = """
        resources:
          - { name: web, type: systemd, unit: nginx, exclusive: true }

        """;

    [LabFact]
    public async Task Power_loss_of_the_owner_that_also_sends_the_alerts_reaches_all_receivers()
    {
        using var lab = new DebianLab(output.WriteLine);
        var receivers = await StartAsync(lab, senderOrder: ["n1", "n3", "n2"]);

        lab.PowerOff("n1");

        foreach (var (kind, about) in new[] { ("node-lost", "n1"), ("node-fenced", "n1"), ("resource-moved", "web") })
            Assert.Equal("n3", (await receivers.WaitForAllAsync(kind, about)).Sender);
        await lab.WaitUntilRunningAsync("web", (await receivers.WaitForAllAsync("resource-moved", "web")).Node!);
        Assert.Equal("node-lost:n1", (await receivers.WaitForAllAsync("problem-began", "n1")).Problem);
        Assert.Distinct(receivers.Read(LabReceivers.Webhook).Select(static each => each.Id));
        lab.Run("n3", "cat /var/mail/root /lab/webhook");
    }

    [LabFact]
    public async Task Successor_repeats_the_power_loss_of_the_owner_after_that_of_the_sender()
    {
        using var lab = new DebianLab(output.WriteLine);
        var receivers = await StartAsync(lab, senderOrder: ["n2", "n3", "n1"]);
        receivers.SetWebhookHanging(true);

        lab.PowerOff("n1");
        var loss = await receivers.WaitForAsync(LabReceivers.Unanswered, "node-lost", "n1");
        Assert.Equal(loss, await receivers.WaitForAsync(LabReceivers.Command, "node-lost", "n1"));
        var move = await receivers.WaitForAsync(LabReceivers.Command, "resource-moved", "web");
        await lab.WaitUntilAsync("n3", "mbr problem list --json | grep alert-failing:hook");
        lab.PowerOff("n2");
        receivers.SetWebhookHanging(false);

        Assert.Equal(("n2", "n2"), (loss.Sender, move.Sender));
        Assert.Equal(loss with { Sender = "n3" }, await receivers.WaitForAsync(LabReceivers.Webhook, "node-lost", "n1"));
        Assert.Equal(move with { Sender = "n3" }, await receivers.WaitForAsync(LabReceivers.Webhook, "resource-moved", "web"));
        Assert.Equal("n3", (await receivers.WaitForAllAsync("node-lost", "n2")).Sender);
        Assert.Single(receivers.Read(LabReceivers.Command), each => each.Id == loss.Id);
        Assert.All(lab.Names, host => Assert.DoesNotContain(LabReceivers.Token, lab.ReadJournal(host), StringComparison.Ordinal));
    }

    [LabFact]
    public async Task Applied_receivers_work_without_a_restart_and_report_a_failed_service()
    {
        const string ShowDaemon = "systemctl show --property=InvocationID membershipd";
        using var lab = new DebianLab(output.WriteLine);
        var receivers = new LabReceivers(lab);
        lab.StartCluster(Resources);
        await MoveToFirstNodeAsync(lab);
        var daemons = lab.Names.Select(host => lab.Run(host, ShowDaemon)).ToList();
        Assert.Equal(4, lab.Execute("n2", "mbr alert test").Code);

        lab.WriteFile("n2", "/srv/alerts.yaml", $"{LabReceivers.Section}\n  - {{ name: typo, command: [/no/such/program] }}\n");
        lab.Run("n2", "cat /etc/membership/membership.yaml /srv/alerts.yaml >new.yaml; mbr config apply --yes new.yaml");
        var test = lab.Execute("n3", "mbr alert test");
        lab.Run("n1", "systemctl kill --signal=KILL nginx");

        Assert.Equal(1, test.Code);
        Assert.Matches("(?s)hook accepted.*\nscript accepted.*\nops accepted.*\ntypo did not accept.*/no/such/program", test.Output);
        Assert.Equal("n1", (await receivers.WaitForAllAsync("resource-failed", "web")).Node);
        Assert.Equal(daemons, lab.Names.Select(host => lab.Run(host, ShowDaemon)));
    }

    /// <summary>Starts the cluster with web on n1. A rolling restart sets the order of the senders.</summary>
    private static async Task<LabReceivers> StartAsync(DebianLab lab, string[] senderOrder)
    {
        var receivers = new LabReceivers(lab);
        lab.StartCluster(Resources + LabReceivers.Section);
        await lab.WaitUntilAsync("n1", "mbr check problems");
        foreach (var host in senderOrder)
        {
            lab.Run(host, "systemctl restart membershipd");
            await lab.WaitUntilAsync(host, "mbr check problems");
        }

        await MoveToFirstNodeAsync(lab);
        foreach (var host in lab.Names)
            await Eventually.HoldsAsync($"{host} knows that {senderOrder[0]} sends", () => ReadFirstSender(lab, host) == senderOrder[0]);
        receivers.IgnoreEarlierEvents();
        return receivers;
    }

    /// <summary>The first placement depends on whose keeper is ready first.</summary>
    private static async Task MoveToFirstNodeAsync(DebianLab lab)
    {
        await lab.WaitUntilAsync("n1", "mbr check problems");
        lab.Run("n1", "mbr resource move web n1");
    }

    private static string ReadFirstSender(DebianLab lab, string host) =>
        $"{JsonNode.Parse(lab.Run(host, "mbr alert test hook --json"))?["receivers"]?[0]?["first_sender"]}";
}
