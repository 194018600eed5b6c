using System.Text.RegularExpressions;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <content>Tests the migration from a running keepalived or ucarp pair.</content>
public sealed partial class MovingTests
{
    private const string Back = "The way back";
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(50);

    [OldProgramFact("usr/sbin/keepalived")]
    [Trait("Depth", "system")]
    public Task A_keepalived_that_serves_hands_over_and_takes_back_as_written() => HandsOverAsync("from-keepalived.md", "lb1", "lb2", static async pair =>
    {
        await pair.TypeAsync("lb2", "sed -i 's/MASTER/BACKUP/; s/priority 150/priority 100/' /etc/keepalived/keepalived.conf");
        foreach (var machine in (string[])["lb2", "lb1"]) await pair.TypeAsync(machine, "touch /run/haproxy.sock; systemctl enable --now keepalived");
    });

    [OldProgramFact("usr/sbin/ucarp")]
    [Trait("Depth", "system")]
    public Task A_ucarp_that_serves_hands_over_and_takes_back_as_written() => HandsOverAsync("from-ucarp.md", "gate1", "gate2", static async pair =>
    {
        await pair.TypeAsync("gate2", "sed -i 's/--srcip=10.0.0.1/--srcip=10.0.0.2/; s/ --preempt//' /etc/rc.ucarp");
        foreach (var machine in (string[])["gate1", "gate2"]) await pair.TypeAsync(machine, "sh /etc/rc.ucarp");
    });

    /// <summary>Runs a migration guide and its rollback on two hosts. The first host is the preferred owner of the virtual IP.</summary>
    /// <param name="begin">Starts the legacy product on both hosts, after the guide's files have been installed.</param>
    private async Task HandsOverAsync(string document, string first, string second, Func<DocumentMachines, Task> begin)
    {
        using var pair = new DocumentMachines([first, second], output.WriteLine, hasOldPrograms: true);
        var blocks = DocumentMachines.Read(document);
        Task HasItAloneAsync() => Eventually.HoldsAsync($"only {first} has the virtual IP", Limit, () => pair.Has(first, Address) && !pair.Has(second, Address));

        foreach (var block in blocks.Where(static block => block.File is not null)) await pair.DoAsync(block);
        await begin(pair);
        await HasItAloneAsync();

        using var typed = new CancellationTokenSource();
        Task<int>? twice = null;
        foreach (var block in blocks.Where(static block => block.File is null && block.Section != Back))
        {
            await pair.DoAsync(block);

            // Watch for two owners only once the legacy product has stopped, because on a busy host it briefly has the address on both. The watch needs its own thread, because running a block blocks this one.
            if (EndsOldProgram().IsMatch(block.Text)) twice ??= Task.Run(() => TwiceAsync(pair, first, second, typed.Token), CancellationToken.None);
        }

        Assert.NotNull(twice);
        await HasItAloneAsync();
        var back = blocks.Where(static block => block.Section == Back).ToList();
        await pair.DoAsync(back[0]);
        await typed.CancelAsync();   // The next blocks start the legacy product, which may briefly have the address on both hosts.
        foreach (var block in back.Skip(1)) await pair.DoAsync(block);
        await HasItAloneAsync();

        Assert.Equal(0, await twice);
        Assert.Equal(9, blocks.Count(static block => block.File is null));
    }

    [GeneratedRegex("killall (ucarp)|disable --now (keepalived)")]
    private static partial Regex EndsOldProgram();

    /// <summary>
    /// Counts how often both hosts had the virtual IP at once. The address may move between two queries, so an overlap counts only if
    /// the first host has the address both before and after the query of the second.
    /// </summary>
    private static async Task<int> TwiceAsync(DocumentMachines pair, string one, string other, CancellationToken cancellationToken)
    {
        var times = 0;
        for (; !cancellationToken.IsCancellationRequested; await Task.Delay(Look, CancellationToken.None))
            if (pair.Has(one, Address) && pair.Has(other, Address) && pair.Has(one, Address)) times++;
        return times;
    }
}
