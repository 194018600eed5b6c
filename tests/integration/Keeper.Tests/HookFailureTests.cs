using Membership.Keeper.Hooks;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Keeper.Tests;

/// <summary>Tests for how long the failure of a hook's command is reported.</summary>
public class HookFailureTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void Failed_started_command_is_reported_until_the_next_command_begins()
    {
        var failures = new HookFailures(_time);
        var report = failures.Begin("web", HookEvent.Started);

        report("exit 1");
        _time.Advance(TimeSpan.FromDays(1));
        Assert.Equal("its started command failed: exit 1", Assert.Single(failures.Warnings).Text);
        failures.Begin("web", HookEvent.Stopped);
        report("a late result");
        Assert.Empty(failures.Warnings);
    }

    [Fact]
    public async Task Failed_stopped_command_is_reported_for_ten_minutes()
    {
        var failures = new HookFailures(_time);
        failures.Begin("web", HookEvent.Stopped)("exit 1");
        var ended = new TaskCompletionSource();
        failures.Changed += ended.SetResult;

        _time.Advance(TimeSpan.FromMinutes(9));
        Assert.Single(failures.Warnings);
        _time.Advance(TimeSpan.FromMinutes(1));
        await ended.Task;
        Assert.Empty(failures.Warnings);
    }
}
