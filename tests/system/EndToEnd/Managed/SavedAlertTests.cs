using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Managed;

/// <summary>Undelivered alerts pass through the state directories of real daemons.</summary>
[Trait("Depth", "system")]
public sealed class SavedAlertTests
{
    [Fact]
    public async Task Alert_outlasts_a_rolling_restart_while_its_receiver_is_down()
    {
        await using var cluster = new ManagedCluster();
        await cluster.Daemons.StartAllAsync();
        var inbox = Path.Combine(cluster.Daemons.Folder, "receiver", "inbox");
        var alerts = $"alerts: [{{ name: a, command: [/usr/bin/tee, -a, {inbox}], events: [node-lost] }}]\n";
        await cluster.RunAsync(1, cluster.PrepareApply(alerts));
        await cluster.RestartAsync(3);
        await cluster.WaitForAsync(1, "problem list --json", "alert-failing:a");

        foreach (var node in ManagedCluster.Nodes)
        {
            await cluster.RunAsync(node, "node stop --yes");
            await cluster.Daemons.Daemon(node).WaitForExitAsync(ManagedCluster.WaitTimeout);
            await cluster.RestartAsync(node);
        }

        Directory.CreateDirectory(Path.Combine(cluster.Daemons.Folder, "receiver"));

        await Eventually.HoldsAsync(
            "the receiver learns that n3 was lost", 3 * ManagedCluster.WaitTimeout,
            () => File.Exists(inbox) && File.ReadAllText(inbox).Contains("n3 is lost", StringComparison.Ordinal),
            () => cluster.Daemons.Log);
    }
}
