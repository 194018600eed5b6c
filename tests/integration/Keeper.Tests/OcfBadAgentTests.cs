using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

/// <summary>Tests agents that misbehave. The keeper gives a clear error, and never reports a stop that has failed.</summary>
[Trait("Depth", "system")]
[Collection(nameof(RealTimeWindows))]
public class OcfBadAgentTests
{
    [Theory]
    [InlineData("sleep 1000")]
    [InlineData("yes")]
    [InlineData("cat /dev/zero")]
    public async Task Start_that_never_ends_is_killed_and_followed_by_a_stop(string start)
    {
        await using var ocf = await OcfHarness.StartAsync();
        ocf.Override("start", start);

        await ocf.StartResourceAsync("""{"start_timeout_ms":300,"validate":false}""");

        Assert.StartsWith(
            "agent test:Fake: start timed out after 0.3 s", (await ocf.Daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.Equal(["stop", "probe"], ocf.Calls[^2..]);
        Assert.Empty(ocf.Keeper.ListResourceProcesses());
    }

    [Fact]
    public async Task Monitor_that_hangs_makes_the_state_unknown()
    {
        await using var ocf = await OcfHarness.StartAsync();
        await ocf.RunResourceAsync("""{"check_interval_ms":100,"check_timeout_ms":1500}""");

        ocf.Override("monitor", "sleep 1000");

        Assert.Equal("agent test:Fake: monitor timed out after 1.5 s", (await ocf.WaitForTroubleAsync(Trouble.Unknown)).Reason);
    }

    [Theory]
    [InlineData("stop", "exit 0", "stop reported success, but then monitor exited with code 0 (running)")]
    [InlineData("stop", "rm -f running; exit 1", "stop exited with code 1 (error)")]
    [InlineData("stop", "sleep 1000", "stop timed out after 1 s")]
    public async Task Unproved_stop_is_stuck_until_it_is_proved(string action, string shell, string reason)
    {
        await using var ocf = await OcfHarness.StartAsync();
        await ocf.RunResourceAsync("""{"stop_timeout_ms":1000}""");
        ocf.Override(action, shell);

        await ocf.Daemon.StopResourceAsync("db", 1);

        Assert.Contains(reason, (await ocf.WaitForTroubleAsync(Trouble.Stuck)).Reason, StringComparison.Ordinal);
        Assert.Empty(ocf.Daemon.Events.OfType<KeeperEvent.Stopped>());
        ocf.Override(action, "");
        Assert.False((await ocf.Daemon.WaitForStoppedAsync(1)).Failed);
    }

    [Fact]
    public async Task Child_that_activates_the_resource_after_the_stop_action_causes_another_stop()
    {
        await using var ocf = await OcfHarness.StartAsync();
        ocf.Override("start", """setsid sh -c 'trap ": >running; exit" TERM; : >ready; while :; do sleep 0.05; done' & await ready""");
        await ocf.RunResourceAsync();

        await ocf.StopResourceAsync();

        Assert.Equal(["stop", "probe", "stop", "probe"], ocf.Calls[^4..]);
        Assert.False(ocf.Exists("running"));
        Assert.Empty(ocf.Keeper.ListResourceProcesses());
    }

    [Fact]
    public async Task Resource_in_an_unknown_state_is_stopped_instead_of_started()
    {
        await using var ocf = await OcfHarness.StartAsync();
        ocf.Write("running");
        ocf.Override("probe", "[ -e running ] && exit 1");

        await ocf.StartResourceAsync();

        Assert.Contains("failed or unknown state", (await ocf.Daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.Equal(["probe", "stop", "probe"], ocf.Calls);
    }

    [Theory]
    [InlineData("""echo '<!DOCTYPE r [<!ENTITY a SYSTEM "metadata">]><resource-agent>&a;</resource-agent>'""", "declares XML entities")]
    [InlineData("echo '<resource-agent>'; yes '<a>' | head -c 100000000", "prints more than 256KiB")]
    public async Task Agent_with_unusable_metadata_is_not_started(string shell, string reason)
    {
        await using var ocf = await OcfHarness.StartAsync();
        ocf.Override("meta-data", $"{shell}; exit 0");

        await ocf.StartResourceAsync();

        Assert.Contains(reason, (await ocf.Daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.Equal(["probe"], ocf.Calls);
    }

    [Fact]
    public async Task Value_with_shell_syntax_reaches_an_agent_only_if_it_is_allowed()
    {
        await using var ocf = await OcfHarness.StartAsync();
        ocf.Override("probe", """eval "echo $OCF_RESKEY_text" """);
        ocf.Write("secret", "$(touch executed)");

        await ocf.StartResourceAsync("""{"parameters":{"text":"a; touch executed"}}""");
        await ocf.StartResourceAsync($$$"""{"secret_files":{"text":"{{{ocf.PathOf("secret")}}}"}}""", hold: 2, name: "other");

        Assert.Contains("shell_parameters: [text]", (await ocf.Daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.Contains("shell_parameters: [text]", (await ocf.Daemon.WaitForStoppedAsync(2)).Reason, StringComparison.Ordinal);
        Assert.False(ocf.Exists("executed"));
        await ocf.RunResourceAsync("""{"parameters":{"text":"a; touch executed"},"shell_parameters":["text"]}""", hold: 3);
        Assert.True(ocf.Exists("executed"));
    }
}
