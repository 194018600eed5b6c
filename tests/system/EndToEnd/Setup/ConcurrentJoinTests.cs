using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Setup;

[Trait("Depth", "system")]
public sealed class ConcurrentJoinTests(ITestOutputHelper output)
{
    [LabFact]
    public async Task Two_invitations_at_once_succeed_on_one_node_and_on_two()
    {
        using var lab = new DebianLab(output.WriteLine, ["n1", "n2", "n3", "n4", "n5"], DebianLab.OneAddress);
        await lab.InitAsync();
        List<LabCommand> commands = [];
        foreach (var (secondInviter, host) in new[] { ("n1", 2), ("n2", 4) })
        {
            var (first, second) = (await lab.InviteAsync("n1"), await lab.InviteAsync(secondInviter));
            LabCommand[] round =
            [
                lab.Mbr($"n{host}", "cluster", "join", first.Token), lab.Mbr($"n{host + 1}", "cluster", "join", second.Token),
                first.Command, second.Command,
            ];
            await Task.WhenAll(round.Select(static command => command.ExpectExitAsync(0, "has joined")));
            commands.AddRange(round);
        }

        await lab.WaitForVotesAsync("n5", 5, 5);
        Assert.Single(lab.Names.Select(lab.ReadConfiguration).Distinct());
        var key = lab.Run("n1", "cut -d ' ' -f 3 /etc/membership/Web.key | tail -n 1").Trim();
        Assert.All(
            commands.Select(static command => command.Log).Concat(lab.Names.Select(host => lab.ReadJournal(host))),
            log => Assert.DoesNotContain(key, log, StringComparison.Ordinal));
    }
}
