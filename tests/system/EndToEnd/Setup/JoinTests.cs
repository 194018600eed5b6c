using Xunit;
using Xunit.Abstractions;
using static Membership.EndToEnd.Setup.SetupHosts;

namespace Membership.EndToEnd.Setup;

/// <summary>Runs <c>mbr cluster</c> against real daemons.</summary>
[Trait("Depth", "system")]
public sealed class JoinTests(ITestOutputHelper output) : IDisposable
{
    private readonly SetupHosts _hosts = new(output);

    public void Dispose() => _hosts.Dispose();

    [Fact]
    public async Task Two_invitations_at_once_succeed_on_one_node_and_on_two()
    {
        await _hosts.InitAsync();
        foreach (var (secondInviter, host) in new[] { (1, 2), (2, 4) })
        {
            var (first, second) = (await _hosts.InviteAsync(1), await _hosts.InviteAsync(secondInviter));
            await Task.WhenAll(_hosts.CompleteJoinAsync(host, first.Token), _hosts.CompleteJoinAsync(host + 1, second.Token));
            await Task.WhenAll(ExpectExitAsync(first.Command), ExpectExitAsync(second.Command));
        }

        await _hosts.WaitForVotesAsync(5, 5, 5);
        Assert.Single(Enumerable.Range(1, 5).Select(host => File.ReadAllText(_hosts.FileOf(host))).Distinct());
        Assert.DoesNotContain(ReadKey(), _hosts.AllOutput, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Join_that_is_killed_at_each_step_continues_with_the_same_token()
    {
        await _hosts.InitAsync();
        var (invite, token) = await _hosts.InviteAsync(1);

        // Killed while the cluster adds the node.
        var join = _hosts.Join(2, token);
        await WaitForLineAsync(invite, "adding n2");
        await KillAsync(join);
        await WaitForLineAsync(invite, "sending the files");
        await _hosts.WaitForVotesAsync(1, 1, 1);
        await ExpectExitAsync(_hosts.Join(3, token), 5, "already used");

        // Killed with all files written. The cluster completes the join without the command.
        join = _hosts.Join(2, token);
        await WaitForLineAsync(invite, "to enter the view");
        await KillAsync(join);
        await _hosts.WaitForVotesAsync(1, 1, 1);
        await _hosts.StartAsync(2);
        await ExpectExitAsync(invite, 0, "needs both nodes");

        await _hosts.CompleteJoinAsync(2, token);
        await _hosts.WaitForVotesAsync(2, 2, 2);
        await ExpectExitAsync(_hosts.Join(2, token), 78, "already belongs");
    }

    [Fact]
    public async Task Invitation_that_is_killed_at_each_step_costs_no_quorum_and_can_be_resumed()
    {
        await _hosts.InitAsync();
        foreach (var step in (string[])["waiting on", "adding n2", "sending the files", "to enter the view"])
        {
            var (invite, token) = await _hosts.InviteAsync(1, "--node", "n2");
            var join = _hosts.Join(2, token);
            await WaitForLineAsync(invite, step);
            await KillAsync(invite);
            await ExpectExitAsync(join, 75, "does not answer");
            await _hosts.WaitForVotesAsync(1, 1, 1);
        }

        await _hosts.StartAsync(2);
        await _hosts.WaitForAsync(
            1, ["problem", "list", "--json"], static text => text.Contains("join-unfinished:n2", StringComparison.Ordinal));
        await ExpectExitAsync(_hosts.Join(2, (await _hosts.InviteAsync(1)).Token), 1, "invite --node n2");
        await _hosts.InitAsync(3);
        await ExpectExitAsync(_hosts.Join(2, (await _hosts.InviteAsync(3)).Token), 1, "files of another cluster");

        await _hosts.AddAsync(2, "--node", "n2");
        await _hosts.WaitForVotesAsync(1, 2, 2);
    }

    [Fact]
    public async Task Reinstalled_node_returns_to_a_pair_that_has_no_quorum_without_it()
    {
        await _hosts.InitAsync();
        await _hosts.AddAsync(2);
        var before = await File.ReadAllTextAsync(_hosts.FileOf(1));
        await ExpectExitAsync(_hosts.Mbr(1, "cluster", "invite", "--node", "n2"), 1, "is a running node");
        await _hosts.CrashAsync(2);
        Directory.Move(_hosts.PathOf(2, ""), _hosts.PathOf(8, ""));
        await _hosts.WaitForAsync(1, ["check", "quorum"], static text => text.Contains("n2 is missing", StringComparison.Ordinal));

        await _hosts.AddAsync(2, "--node", "n2");

        await _hosts.WaitForVotesAsync(2, 2, 2);
        Assert.Equal(before, await File.ReadAllTextAsync(_hosts.FileOf(2)));
    }

    [Fact]
    public async Task Edit_between_unmanage_and_manage_survives_and_reaches_the_next_node()
    {
        await _hosts.InitAsync();
        await _hosts.AddAsync(2);
        foreach (var host in (int[])[1, 2])
        {
            await ExpectExitAsync(_hosts.Mbr(host, "cluster", "unmanage"), 0, "now unmanaged");
            await File.AppendAllTextAsync(_hosts.FileOf(host), "# edited by hand\n");
        }
        await ExpectExitAsync(_hosts.Mbr(1, "cluster", "invite"), 1, "not managed");
        await ExpectExitAsync(_hosts.Mbr(1, "config", "reload"));
        foreach (var host in (int[])[1, 2]) await ExpectExitAsync(_hosts.Mbr(host, "cluster", "manage"), 0, "now managed");

        await _hosts.AddAsync(3);

        Assert.Contains("# edited by hand", await File.ReadAllTextAsync(_hosts.FileOf(3)), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Invited_witness_gets_no_secret_and_keeps_a_pair_quorate_after_a_key_rotation()
    {
        await _hosts.InitAsync();
        await ExpectExitAsync(_hosts.Mbr(1, "cluster", "invite", "--witness"), 1, "odd number");
        await _hosts.AddAsync(2);
        var (interrupted, token) = await _hosts.InviteAsync(1, "--witness");
        var join = _hosts.Join(SetupHosts.Witness, token);
        await WaitForLineAsync(interrupted, "waiting for the witness at");
        await KillAsync(interrupted);
        await ExpectExitAsync(join, 75);
        await _hosts.WaitForVotesAsync(1, 2, 2);

        await _hosts.AddAsync(SetupHosts.Witness, "--witness");

        await _hosts.WaitForVotesAsync(2, 3, 3);
        var files = Directory.GetFiles(_hosts.PathOf(SetupHosts.Witness, "etc"));
        Assert.Equal(
            ["witness-cluster-ca.pem", "witness-identity.pem", "witness.yaml"],
            files.Select(Path.GetFileName).Order(StringComparer.Ordinal));
        var (oldKey, newKey) = (ReadKey(), Convert.ToBase64String(System.Security.Cryptography.RandomNumberGenerator.GetBytes(32)));
        Assert.All(files, file => Assert.DoesNotContain(oldKey, File.ReadAllText(file), StringComparison.Ordinal));

        await ExpectExitAsync(ReloadKeys($"1 active {oldKey}\n2 accepted {newKey}\n"));
        await ExpectExitAsync(ReloadKeys($"2 active {newKey}\n"), 78, "authenticate to the witness");
        await ExpectExitAsync(ReloadKeys($"1 accepted {oldKey}\n2 active {newKey}\n"));
        await _hosts.AddAsync(SetupHosts.Witness, "--witness");
        await ExpectExitAsync(ReloadKeys($"2 active {newKey}\n"));

        await _hosts.CrashAsync(1);
        await _hosts.WaitForVotesAsync(2, 2, 3);

        // A node that joins later needs no certificate files either.
        await ExpectExitAsync(_hosts.Mbr(2, "cluster", "invite"), 1, "n1 is absent");
        await _hosts.StartAsync(1);
        await _hosts.WaitForVotesAsync(1, 3, 3);
        await _hosts.AddAsync(3);
        await _hosts.WaitForVotesAsync(3, 4, 4);
    }

    private string ReadKey() => File.ReadAllText(_hosts.PathOf(1, "etc/Web.key")).Trim().Split(' ')[^1];

    private Namespaces.DaemonProcess ReloadKeys(string keys)
    {
        foreach (var host in (int[])[1, 2]) File.WriteAllText(_hosts.PathOf(host, "etc/Web.key"), keys);
        return _hosts.Mbr(1, "config", "reload");
    }
}
