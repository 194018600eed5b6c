using Xunit;
using Xunit.Abstractions;
using static Membership.EndToEnd.Setup.SetupHosts;

namespace Membership.EndToEnd.Setup;

/// <summary>Runs <c>init</c>, <c>invite</c> and <c>join</c> on hosts that are or were members.</summary>
[Trait("Depth", "system")]
public sealed class RepeatedSetupTests(ITestOutputHelper output) : IDisposable
{
    private const string Unchanged = "\"unchanged\":true";

    private readonly SetupHosts _hosts = new(output);

    public void Dispose() => _hosts.Dispose();

    [Fact]
    public async Task Repetition_on_a_member_changes_nothing_and_needs_the_option()
    {
        await RunAsync(1, ["init", "Web", "--unless-member"], 0, "\"unchanged\":false");
        await _hosts.StartAsync(1);
        var (invite, token) = await _hosts.InviteAsync(1, "--node", "n2", "--unless-member");
        var join = _hosts.Mbr(2, ["cluster", "join", token, "--unless-member-of", "Web", "--json", .. _hosts.DescribeHost(2)]);
        await WaitForLineAsync(join, "now start");
        await _hosts.StartAsync(2);
        await Task.WhenAll(ExpectExitAsync(join, 0, "\"unchanged\":false"), ExpectExitAsync(invite));
        var (witnessInvite, witnessToken) = await _hosts.InviteAsync(1, "--witness");
        await _hosts.CompleteJoinAsync(Witness, witnessToken);
        await ExpectExitAsync(witnessInvite);
        var before = ListWriteTimes();

        await RunAsync(1, ["init", "Web", "--unless-member"], 0, Unchanged);
        await ExpectExitAsync(_hosts.Mbr(1, "cluster", "invite", "--node", "n2", "--unless-member", "--json"), 0, Unchanged);
        await RunAsync(2, ["join", token, "--unless-member-of", "Web"], 0, Unchanged);
        await RunAsync(2, ["join", "", "--unless-member-of", "Web"], 0, Unchanged);
        await RunAsync(Witness, ["join", witnessToken, "--unless-member-of", "Web"], 0, Unchanged);

        await RunAsync(1, ["init", "Web"], 78, "MB1858");
        await RunAsync(1, ["init", "other", "--unless-member"], 78, "not to other");
        await RunAsync(1, ["init", "Web", "--unless-member", "--address", "127.0.0.9"], 78, "where n1 is");
        await RunAsync(2, ["join", token, "--unless-member-of", "other"], 78, "not to other");
        await RunAsync(3, ["join", "", "--unless-member-of", "Web"], 1, "the token is empty");
        Assert.Equal(before, ListWriteTimes());
    }

    private Task<string> RunAsync(int host, string[] arguments, int exitCode, string text) =>
        ExpectExitAsync(_hosts.Mbr(host, ["cluster", .. arguments, "--json", .. _hosts.DescribeHost(host)]), exitCode, text);

    private List<(string, DateTime)> ListWriteTimes() =>
    [
        .. from host in (int[])[1, 2, Witness]
           from file in Directory.GetFiles(_hosts.PathOf(host, "etc")).Order()
           select (file, File.GetLastWriteTimeUtc(file)),
    ];
}
