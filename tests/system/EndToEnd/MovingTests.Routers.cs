using System.Text.RegularExpressions;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <content>Keepalived or ucarp serves while its document is typed.</content>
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

    /// <summary>Types a document on two machines, of which the first one is preferred.</summary>
    /// <param name="begin">Starts the old program on both, when the files of the document are there.</param>
    private async Task HandsOverAsync(string document, string first, string second, Func<DocumentMachines, Task> begin)
    {
        using var pair = new DocumentMachines([first, second], output.WriteLine, hasOldPrograms: true);
        var blocks = DocumentMachines.Read(document);
        Task HasItAloneAsync() => Eventually.HoldsAsync($"{first} has the address alone", Limit, () => pair.Has(first, Address) && !pair.Has(second, Address));

        foreach (var block in blocks.Where(static block => block.File is not null)) await pair.DoAsync(block);
        await begin(pair);
        await HasItAloneAsync();

        using var typed = new CancellationTokenSource();
        Task<int>? twice = null;
        foreach (var block in blocks.Where(static block => block.File is null && block.Section != Back))
        {
            await pair.DoAsync(block);

            // Until here the old programs had the address, and on a busy machine both take it for a moment. On a thread of its own: typing a block holds this one.
            if (EndsOldProgram().IsMatch(block.Text)) twice ??= Task.Run(() => TwiceAsync(pair, first, second, typed.Token), CancellationToken.None);
        }

        Assert.NotNull(twice);
        await HasItAloneAsync();
        var back = blocks.Where(static block => block.Section == Back).ToList();
        await pair.DoAsync(back[0]);
        await typed.CancelAsync();   // what follows starts the old programs, which may both take the address for a moment
        foreach (var block in back.Skip(1)) await pair.DoAsync(block);
        await HasItAloneAsync();

        Assert.Equal(0, await twice);
        Assert.Equal(9, blocks.Count(static block => block.File is null));
    }

    [GeneratedRegex("killall (ucarp)|disable --now (keepalived)")]
    private static partial Regex EndsOldProgram();

    /// <summary>
    /// How often both machines were seen with the address. Each look takes a while, in which the address may move from one
    /// machine to the other; so both had it only when the first one has it before and after the look at the other.
    /// </summary>
    private static async Task<int> TwiceAsync(DocumentMachines pair, string one, string other, CancellationToken cancellationToken)
    {
        var times = 0;
        for (; !cancellationToken.IsCancellationRequested; await Task.Delay(Look, CancellationToken.None))
            if (pair.Has(one, Address) && pair.Has(other, Address) && pair.Has(one, Address)) times++;
        return times;
    }
}
