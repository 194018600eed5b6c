using System.Threading.Channels;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Keeper.Tests;

/// <summary>Tests the request that follows a probe's timeout, while the killed process has not exited yet.</summary>
public class ProbeRunnerTests
{
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(2);

    private readonly FakeTimeProvider _time = new();
    private readonly TaskCompletionSource<ExitStatus> _firstExit = new();
    private readonly ProbeRunner _runner;
    private int _runs;

    public ProbeRunnerTests() => _runner = new(
        _ => (++_runs == 1 ? _firstExit.Task : Task.FromResult(new ExitStatus(0)), static () => { }), static _ => { }, _time);

    [Fact]
    public async Task Request_after_a_timeout_gets_a_run_of_its_own()
    {
        Assert.False(await RequestUntilTimeoutAsync());

        var next = RequestAsync();
        Assert.Equal(1, _runs);
        _firstExit.SetResult(new ExitStatus(9));

        Assert.True(await next);
    }

    [Fact]
    public async Task Request_fails_at_its_own_timeout_if_the_earlier_run_cannot_be_killed()
    {
        Assert.False(await RequestUntilTimeoutAsync());

        Assert.False(await RequestUntilTimeoutAsync());

        Assert.Equal(1, _runs);
    }

    private Task<bool?> RequestUntilTimeoutAsync()
    {
        var result = RequestAsync();
        Assert.False(result.IsCompleted);
        _time.Advance(ProbeTimeout);
        return result;
    }

    private async Task<bool?> RequestAsync()
    {
        var events = Channel.CreateUnbounded<KeeperEvent>();
        await _runner.HandleAsync(new KeeperCommand.Probe(1, ["/bin/check"], (long)ProbeTimeout.TotalMilliseconds), events.Writer);
        return Assert.IsType<KeeperEvent.ProbeResult>(await events.Reader.ReadAsync()).Succeeded;
    }
}
