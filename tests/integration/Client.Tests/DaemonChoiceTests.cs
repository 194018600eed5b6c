using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests the rule for leaving a daemon.</summary>
public sealed class DaemonChoiceTests
{
    // One word for each daemon, one letter for each of its probes: quorate, responsive, silent, or hanging for ever.
    [Theory]
    [InlineData("q q q", 0)]
    [InlineData("s q q", 1)]
    [InlineData("h q q", 1)]
    [InlineData("h h q", 2)]
    [InlineData("s r q", 2)]
    [InlineData("s s r", 2)]
    [InlineData("rr q q", 1)]
    [InlineData("rq q q", 0)]
    [InlineData("r r r", 0)]
    [InlineData("r s h", 0)]
    [InlineData("s s s", null)]
    [InlineData("s", null)]
    public async Task Client_leaves_its_daemon_only_for_a_better_one(string states, int? expected)
    {
        var time = new FakeTimeProvider();
        var answers = Array.ConvertAll(states.Split(' '), static word => new Queue<char>(word));

        var choosing = new DaemonChoice(answers.Length, daemon => Answer(answers[daemon].Dequeue()), time).ChooseAsync(0);
        await Namespaces.Eventually.HoldsAsync("a choice", () =>
        {
            time.Advance(DaemonChoice.Patience);
            return choosing.IsCompleted;
        });

        Assert.Equal(expected, await choosing);
    }

    [Fact]
    public async Task Only_daemon_is_silent_if_it_keeps_reporting_quorum_with_an_expired_lease()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Quorum.PublishQuorumState(quorate: true, votes: 2);
        daemon.Quorum.SetLeaseTimes(quorateForMs: 0, exclusiveInMs: 0);
        using var channel = Grpc.Unix.UnixChannel.Open(daemon.SocketPath);

        Assert.Equal(DaemonHealth.Silent, await DaemonProbe.ProbeAsync(channel.CreateCallInvoker(), awaitsLease: true));
    }

    private static Task<DaemonHealth> Answer(char state) => state switch
    {
        'q' => Task.FromResult(DaemonHealth.Quorate),
        'r' => Task.FromResult(DaemonHealth.Responsive),
        's' => Task.FromResult(DaemonHealth.Silent),
        _ => new TaskCompletionSource<DaemonHealth>().Task,
    };
}
