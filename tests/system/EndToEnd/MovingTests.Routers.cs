using System.Text.RegularExpressions;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <content>Tests the migration from a running keepalived or ucarp pair.</content>
public sealed partial class MovingTests
{
    private const string RollbackSection = "The way back";
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    [LabFact]
    [Trait("Depth", "system")]
    public Task Migration_from_running_keepalived_and_rollback_work_as_documented() =>
        MigrateAndRollBackAsync("migration/from-keepalived.md", "lb1", "lb2", static async pair =>
        {
            await pair.RunAsync("lb2", "sed -i 's/MASTER/BACKUP/; s/priority 150/priority 100/' /etc/keepalived/keepalived.conf");
            foreach (var machine in (string[])["lb2", "lb1"])
                await pair.RunAsync(machine, "touch /run/haproxy.sock; systemctl enable --now keepalived");
        });

    [LabFact]
    [Trait("Depth", "system")]
    public Task Migration_from_running_ucarp_and_rollback_work_as_documented() =>
        MigrateAndRollBackAsync("migration/from-ucarp.md", "gate1", "gate2", static async pair =>
        {
            await pair.RunAsync("gate2", "sed -i 's/--srcip=10.0.0.1/--srcip=10.0.0.2/; s/ --preempt//' /etc/rc.ucarp");
            foreach (var machine in (string[])["gate1", "gate2"]) await pair.RunAsync(machine, "sh /etc/rc.ucarp");
        });

    /// <summary>Runs a migration guide and its rollback on two hosts. The first host is the preferred owner of the virtual IP.</summary>
    /// <param name="startLegacyProduct">Starts the legacy product on both hosts, after the guide's files have been installed.</param>
    private async Task MigrateAndRollBackAsync(
        string document, string first, string second, Func<ManualHosts, Task> startLegacyProduct)
    {
        using var pair = new ManualHosts([first, second], output.WriteLine);
        var blocks = ManualHosts.ReadCodeBlocks(document);
        Task WaitUntilFirstIsSoleOwnerAsync() =>
            Eventually.HoldsAsync($"only {first} has the virtual IP", WaitTimeout, () =>
                pair.Lab.HasAddress(first, VirtualIp) && !pair.Lab.HasAddress(second, VirtualIp));

        foreach (var block in blocks.Where(static block => block.File is not null)) await pair.RunBlockAsync(block);
        await startLegacyProduct(pair);
        await WaitUntilFirstIsSoleOwnerAsync();

        using var stopWatching = new CancellationTokenSource();
        Task<int>? overlapCount = null;
        foreach (var block in blocks.Where(static block => block.File is null && block.Section != RollbackSection))
        {
            await pair.RunBlockAsync(block);

            // Watch for two owners only once the legacy product has stopped, because on a busy host it briefly has the address on both. The
            // watch needs its own thread, because running a block blocks this one.
            if (StopsLegacyProduct().IsMatch(block.Text))
                overlapCount ??= Task.Run(() => CountOverlapsAsync(pair, first, second, stopWatching.Token), CancellationToken.None);
        }

        Assert.NotNull(overlapCount);
        await WaitUntilFirstIsSoleOwnerAsync();
        await pair.AssertManagedAsync(first, second);
        var rollbackBlocks = blocks.Where(static block => block.Section == RollbackSection).ToList();
        await pair.RunBlockAsync(rollbackBlocks[0]);
        await stopWatching.CancelAsync();   // The next blocks start the legacy product, which may briefly have the address on both hosts.
        foreach (var block in rollbackBlocks.Skip(1)) await pair.RunBlockAsync(block);
        await WaitUntilFirstIsSoleOwnerAsync();

        Assert.Equal(0, await overlapCount);
        Assert.Equal(10, blocks.Count(static block => block.File is null));
    }

    [GeneratedRegex("killall (ucarp)|disable --now (keepalived)")]
    private static partial Regex StopsLegacyProduct();

    /// <summary>
    /// Counts how often both hosts had the virtual IP at once. The address may move between two queries, so an overlap counts only if
    /// the first host has the address both before and after the query of the second.
    /// </summary>
    private static async Task<int> CountOverlapsAsync(
        ManualHosts pair, string one, string other, CancellationToken cancellationToken)
    {
        var times = 0;
        for (; !cancellationToken.IsCancellationRequested; await Task.Delay(PollInterval, CancellationToken.None))
            if (((string[])[one, other, one]).All(host => pair.Lab.HasAddress(host, VirtualIp))) times++;
        return times;
    }
}
