using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;
using static Membership.EndToEnd.Setup.SetupCommands;

namespace Membership.EndToEnd.Setup;

/// <summary>Runs <c>mbr cluster</c> against real daemons.</summary>
[Trait("Depth", "system")]
public sealed class JoinTests(ITestOutputHelper output) : IDisposable
{
    private readonly DebianLab _lab = new(output.WriteLine, ["n1", "n2", "n3", Witness], DebianLab.OneAddress);

    public void Dispose() => _lab.Dispose();

    [LabFact]
    public async Task Join_that_is_killed_at_each_step_continues_with_the_same_token()
    {
        await _lab.InitAsync();
        var (invite, token) = await _lab.InviteAsync("n1");

        // Killed while the cluster adds the node.
        var join = _lab.Join("n2", token);
        await invite.WaitForLineAsync("adding n2");
        await join.KillAsync();
        await invite.WaitForLineAsync("sending the files");
        await _lab.WaitForVotesAsync("n1", 1, 1);
        await _lab.Join("n3", token).ExpectExitAsync(5, "already used");

        // Killed with all files written. The cluster completes the join without the command.
        join = _lab.Join("n2", token);
        await invite.WaitForLineAsync("to enter the view");
        await join.KillAsync();
        await _lab.WaitForVotesAsync("n1", 1, 1);
        _lab.StartDaemon("n2");
        await invite.ExpectExitAsync(0, "needs both nodes");

        await _lab.CompleteJoinAsync("n2", token);
        await _lab.WaitForVotesAsync("n2", 2, 2);
        await _lab.Join("n2", token).ExpectExitAsync(78, "already belongs");
    }

    [LabFact]
    public async Task Invitation_that_is_killed_at_each_step_costs_no_quorum_and_can_be_resumed()
    {
        await _lab.InitAsync();
        foreach (var step in (string[])["waiting on", "adding n2", "sending the files", "to enter the view"])
        {
            var (invite, token) = await _lab.InviteAsync("n1", "--node", "n2");
            var join = _lab.Join("n2", token);
            await invite.WaitForLineAsync(step);
            await invite.KillAsync();
            await join.ExpectExitAsync(75, "does not answer");
            await _lab.WaitForVotesAsync("n1", 1, 1);
        }

        _lab.StartDaemon("n2");
        await _lab.WaitForOutputAsync("n1", "problem list --json", "join-unfinished:n2");
        await _lab.Join("n2", (await _lab.InviteAsync("n1")).Token).ExpectExitAsync(1, "invite --node n2");
        await _lab.InitAsync("n3");
        await _lab.Join("n2", (await _lab.InviteAsync("n3")).Token).ExpectExitAsync(1, "files of another cluster");

        await _lab.AddAsync("n2", "--node", "n2");
        await _lab.WaitForVotesAsync("n1", 2, 2);
    }

    [LabFact]
    public async Task Reinstalled_node_returns_to_a_pair_that_has_no_quorum_without_it()
    {
        await _lab.InitAsync();
        await _lab.AddAsync("n2");
        var before = _lab.ReadConfiguration("n1");
        await _lab.Mbr("n1", "cluster", "invite", "--node", "n2").ExpectExitAsync(1, "is a running node");
        _lab.Erase("n2");
        await _lab.WaitForOutputAsync("n1", "check quorum", "n2 is missing");

        await _lab.AddAsync("n2", "--node", "n2");

        await _lab.WaitForVotesAsync("n2", 2, 2);
        Assert.Equal(before, _lab.ReadConfiguration("n2"));
    }

    [LabFact]
    public async Task Edit_between_unmanage_and_manage_survives_and_reaches_the_next_node()
    {
        await _lab.InitAsync();
        await _lab.AddAsync("n2");
        foreach (var host in (string[])["n1", "n2"])
        {
            await _lab.Mbr(host, "cluster", "unmanage").ExpectExitAsync(0, "now unmanaged");
            await File.AppendAllTextAsync(_lab.GetPath(host, ConfigurationFile), "# edited by hand\n");
        }
        await _lab.Mbr("n1", "cluster", "invite").ExpectExitAsync(1, "not managed");
        await _lab.Mbr("n1", "config", "reload").ExpectExitAsync();
        foreach (var host in (string[])["n1", "n2"]) await _lab.Mbr(host, "cluster", "manage").ExpectExitAsync(0, "now managed");

        await _lab.AddAsync("n3");

        Assert.Contains("# edited by hand", _lab.ReadConfiguration("n3"), StringComparison.Ordinal);
    }

    [LabFact]
    public async Task Rotation_and_replacement_lock_the_old_key_out_of_the_witness()
    {
        await _lab.InitAsync();
        await _lab.AddAsync("n2");
        await _lab.AddAsync(Witness, "--witness");

        _lab.Run(Witness, "systemctl stop membership-witness");
        await _lab.Mbr("n1", "key", "rotate").ExpectExitAsync(65, "key 1 may still open the witness");
        _lab.Run(Witness, "systemctl start membership-witness");
        await _lab.WaitForOutputAsync("n1", "problem list", "witness-old-key");
        await _lab.Mbr("n1", "key", "rotate").ExpectExitAsync(0, "key 3 is active");

        // The nodes still have key 1, with which they try the witness before they accept this file.
        _lab.Run(Witness, "systemctl restart membership-witness");
        await _lab.WaitForVotesAsync("n1", 3, 3);
        _lab.Run("n1", $"sed 's/key_id: 3/key_id: 1/' {ConfigurationFile} >/var/tmp/old.yaml");
        await _lab.Mbr("n1", "config", "apply", "/var/tmp/old.yaml", "--yes").ExpectExitAsync(65, "key_id at 3");
        await _lab.Mbr("n1", "config", "rollback", "--yes").ExpectExitAsync(4, "has the same file");

        _lab.Run("n1", "mbr resource add a process command=[/usr/bin/sleep,600] prefer=[n2,n1] --yes");
        _lab.PowerOff("n2");
        await _lab.WaitForOutputAsync("n1", "resource show a", "running on n1");
        var replace = _lab.Mbr("n1", "node", "replace", "n2", "--yes", "--port", "0");
        await _lab.Mbr("n3", "cluster", "join", await replace.WaitForLineAsync("mbr1_"), "--name", "n2").ExpectExitAsync();
        await replace.ExpectExitAsync(0, "its key is no longer accepted (key 4 is active)");
        _lab.PowerOff("n1");
        await _lab.WaitForVotesAsync("n3", 2, 3);
    }

    [LabFact]
    public async Task Pair_that_was_recovered_by_its_first_advice_warns_until_it_can_fail_over_again()
    {
        await _lab.InitAsync();
        await _lab.AddAsync("n2");
        await _lab.AddAsync(Witness, "--witness");
        _lab.Run("n1", "mbr resource add db process command=[/usr/bin/sleep,600] exclusive=true prefer=[n2,n1] --yes");
        _lab.PowerOff(Witness);
        _lab.PowerOff("n2");

        await _lab.WaitForOutputAsync("n1", "status", "Only then run `mbr quorum set-expected 1`, then `mbr node confirm-down n2`");
        _lab.Run("n1", "mbr quorum set-expected 1 --timeout 30s && mbr node confirm-down n2 --timeout 30s");
        await _lab.WaitForOutputAsync("n1", "resource show db", "running on n1");
        await _lab.WaitForOutputAsync("n1", "status", "`mbr node replace n2`");
        _lab.PowerOn(Witness);
        await _lab.WaitForVotesAsync("n1", 3, 3);
        var replace = _lab.Mbr("n1", "node", "replace", "n2", "--yes", "--port", "0");
        await _lab.Mbr("n3", "cluster", "join", await replace.WaitForLineAsync("mbr1_"), "--name", "n2").ExpectExitAsync();
        await replace.ExpectExitAsync();

        await _lab.WaitForVotesAsync("n3", 4, 4);
        await _lab.Mbr("n3", "check", "problems").ExpectExitAsync(7, "n1 has 2 instead of 1");
        _lab.Run("n3", "eval \"$(mbr problem list --json | jq -er '.problems[] | select(.id == \"configuration:votes\").command')\"");
        await _lab.WaitUntilAsync("n3", "mbr check problems");
        _lab.PowerOff("n1");
        await _lab.WaitForVotesAsync("n3", 2, 3);
    }

    [LabFact]
    public async Task Join_that_is_refused_for_its_host_name_adds_no_node()
    {
        await _lab.InitAsync();
        await _lab.AddAsync("n2");
        var (before, (_, token)) = (_lab.ReadConfiguration("n1"), await _lab.InviteAsync("n1"));

        var (code, _, error) = _lab.Execute("n3", $"unshare --uts sh -c 'hostname n2; mbr cluster join {token} --name n3'");

        Assert.True(code != 0 && error.Contains("would not recognize its host as n3", StringComparison.Ordinal), error);
        Assert.Equal(before, _lab.ReadConfiguration("n1"));
        await _lab.CompleteJoinAsync("n3", token);
    }

    [LabFact]
    public async Task Invited_witness_gets_no_secret_and_keeps_a_pair_quorate_after_a_key_rotation()
    {
        await _lab.InitAsync();
        await _lab.Mbr("n1", "cluster", "invite", "--witness").ExpectExitAsync(1, "odd number");
        await _lab.AddAsync("n2");
        var (interrupted, token) = await _lab.InviteAsync("n1", "--witness");
        var join = _lab.Join(Witness, token);
        await interrupted.WaitForLineAsync("waiting for the witness at");
        await interrupted.KillAsync();
        await join.ExpectExitAsync(75);
        await _lab.WaitForVotesAsync("n1", 2, 2);

        await _lab.AddAsync(Witness, "--witness");

        await _lab.WaitForVotesAsync("n2", 3, 3);
        var files = Directory.GetFiles(_lab.GetPath(Witness, "/etc/membership"));
        Assert.Equal(
            ["witness-cluster-ca.pem", "witness-identity.pem", "witness.yaml"],
            files.Select(Path.GetFileName).Order(StringComparer.Ordinal));
        var (oldKey, newKey) = (ReadKey(), Convert.ToBase64String(System.Security.Cryptography.RandomNumberGenerator.GetBytes(32)));
        Assert.All(files, file => Assert.DoesNotContain(oldKey, File.ReadAllText(file), StringComparison.Ordinal));

        await ReloadKeys($"1 active {oldKey}\n2 accepted {newKey}\n").ExpectExitAsync();
        await ReloadKeys($"2 active {newKey}\n").ExpectExitAsync(78, "authenticate to the witness");
        await ReloadKeys($"1 accepted {oldKey}\n2 active {newKey}\n").ExpectExitAsync();
        await _lab.AddAsync(Witness, "--witness");
        await ReloadKeys($"2 active {newKey}\n").ExpectExitAsync();

        _lab.PowerOff("n1");
        await _lab.WaitForVotesAsync("n2", 2, 3);

        // A node that joins later needs no certificate files either.
        await _lab.Mbr("n2", "cluster", "invite").ExpectExitAsync(1, "n1 is absent");
        _lab.PowerOn("n1");
        await _lab.WaitForVotesAsync("n1", 3, 3);
        await _lab.AddAsync("n3");
        await _lab.WaitForVotesAsync("n3", 4, 4);
    }

    private string ReadKey() => File.ReadAllText(_lab.GetPath("n1", "/etc/membership/Web.key")).Trim().Split(' ')[^1];

    private LabCommand ReloadKeys(string keys)
    {
        foreach (var host in (string[])["n1", "n2"]) File.WriteAllText(_lab.GetPath(host, "/etc/membership/Web.key"), keys);
        return _lab.Mbr("n1", "config", "reload");
    }
}
