using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;
using static Membership.EndToEnd.Setup.SetupCommands;

namespace Membership.EndToEnd.Setup;

/// <summary>Runs <c>init</c>, <c>invite</c> and <c>join</c> on hosts that are or were members.</summary>
[Trait("Depth", "system")]
public sealed class RepeatedSetupTests(ITestOutputHelper output) : IDisposable
{
    private const string Unchanged = "\"unchanged\":true";

    private readonly DebianLab _lab = new(output.WriteLine, ["n1", "n2", "n3", Witness], DebianLab.OneAddress);

    public void Dispose() => _lab.Dispose();

    [LabFact]
    public async Task Repetition_on_a_member_changes_nothing_and_needs_the_option()
    {
        await RunAsync("n1", ["init", "Web", "--unless-member"], 0, "\"unchanged\":false");
        var (invite, token) = await _lab.InviteAsync("n1", "--node", "n2", "--unless-member");
        var join = _lab.Mbr("n2", ["cluster", "join", token, "--unless-member-of", "Web", "--json"]);
        await Task.WhenAll(join.ExpectExitAsync(0, "\"unchanged\":false"), invite.ExpectExitAsync());
        var (witnessInvite, witnessToken) = await _lab.InviteAsync("n1", "--witness");
        await _lab.CompleteJoinAsync(Witness, witnessToken);
        await witnessInvite.ExpectExitAsync();
        var before = ListWriteTimes();

        await RunAsync("n1", ["init", "Web", "--unless-member"], 0, Unchanged);
        await _lab.Mbr("n1", "cluster", "invite", "--node", "n2", "--unless-member", "--json").ExpectExitAsync(0, Unchanged);
        await RunAsync("n2", ["join", token, "--unless-member-of", "Web"], 0, Unchanged);
        await RunAsync("n2", ["join", "", "--unless-member-of", "Web"], 0, Unchanged);
        await RunAsync(Witness, ["join", witnessToken, "--unless-member-of", "Web"], 0, Unchanged);

        await RunAsync("n1", ["init", "Web"], 78, "MB1858");
        await RunAsync("n1", ["init", "other", "--unless-member"], 78, "not to other");
        _lab.Run("n1", "ip address add 10.0.1.1/24 dev eth0");
        await RunAsync("n1", ["init", "Web", "--unless-member", "--address", "10.0.1.1"], 78, "where n1 is");
        await RunAsync("n2", ["join", token, "--unless-member-of", "other"], 78, "not to other");
        await RunAsync("n3", ["join", "", "--unless-member-of", "Web"], 1, "the token is empty");
        Assert.Equal(before, ListWriteTimes());
    }

    private Task<string> RunAsync(string host, string[] arguments, int exitCode, string text) =>
        _lab.Mbr(host, ["cluster", .. arguments, "--json"]).ExpectExitAsync(exitCode, text);

    private List<(string, DateTime)> ListWriteTimes() =>
    [
        .. from host in (string[])["n1", "n2", Witness]
           from file in Directory.GetFiles(_lab.GetPath(host, "/etc/membership")).Order()
           select (file, File.GetLastWriteTimeUtc(file)),
    ];
}
