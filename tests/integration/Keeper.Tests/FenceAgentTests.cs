using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

/// <summary>Tests the input that the keeper passes to a fence agent, and how it reports the agent's output.</summary>
[Trait("Depth", "daemons")]
public class FenceAgentTests
{
    private const string PrintPythonWarning = """
        echo "/usr/sbin/fence_ipmilan:5: DeprecationWarning: 'pipes' is deprecated" >&2
        echo "  from pipes import quote" >&2
        """;

    [Fact]
    public async Task Secrets_from_files_reach_the_agent_and_all_secrets_are_masked()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var file = await keeper.WriteExecutableAsync("secret", "it's-private\n");
        File.SetUnixFileMode(file, UnixFileMode.UserRead);
        var agent = await WriteAgentAsync(keeper, $"""
            tee {keeper.Directory}/input | tr '\n' ' '
            cat <<'END'
            -c 'it'\''s-private' -X 'it'"'"'s-private' ?c=it%27s-private
            END
            exit 1
            """);

        var result = await RunAsync(keeper, FenceAction.QueryStatus, Device(agent, ("hexadecimal_kg", "s-pri"), ("username", "ha")) with
        {
            SecretFiles = new Dictionary<string, string> { ["community"] = file },
            SecretParameters = ["hexadecimal_kg"],
        });

        Assert.Contains("community=it's-private", await File.ReadAllLinesAsync($"{keeper.Directory}/input"));
        Assert.EndsWith(
            "printed: hexadecimal_kg=(hidden) username=ha community=(hidden) action=status -c '(hidden)' -X '(hidden)' ?c=(hidden)",
            result.Reason, StringComparison.Ordinal);
        Assert.DoesNotContain("private", keeper.Log, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("echo Status: OFF; exit 2", PowerStatus.Off, "agent reports power off")]
    [InlineData("echo Status: ON", PowerStatus.On, "agent reports power on")]
    [InlineData("exit 2", PowerStatus.Unknown,
        "did not print the required line \"Status: OFF\": the status query exited with code 2")]
    [InlineData(
        "exit 0", PowerStatus.On, "did not print \"Status: ON\": fencing will fail unless it prints \"Status: OFF\" with exit code 2")]
    [InlineData("echo Status: OFF", PowerStatus.On, "but printed \"Status: OFF\": power off must be reported with exit code 2")]
    [InlineData(
        $"echo Connection refused\n{PrintPythonWarning}\nexit 1", PowerStatus.Unknown,
        "exited with code 1 and printed: Connection refused")]
    public async Task Fence_result_explains_how_the_agent_exit_code_and_output_were_interpreted(
        string script, PowerStatus state, string ending)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        // Masking a secret whose value is "OFF" must not hide the status line from the keeper.
        string[] secrets = state == PowerStatus.Off ? ["community"] : [];
        var device = Device(await WriteAgentAsync(keeper, script), ("community", "OFF")) with { SecretParameters = secrets };

        var result = await RunAsync(keeper, FenceAction.QueryStatus, device);

        Assert.Equal(state, result.State);
        Assert.EndsWith(ending, result.Reason, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("lanplus", "increase it or set cipher: 3 or 17)")]
    [InlineData("cipher", "increase it)")]
    public async Task Agent_timeout_message_suggests_remedies_and_omits_python_warnings(string parameter, string remedy)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var agent = await WriteAgentAsync(keeper, $"{PrintPythonWarning}\nexec sleep 1000", "fence_ipmilan");

        var result = await RunAsync(keeper, FenceAction.QueryStatus, Device(agent, (parameter, "1")) with { TimeoutMs = 1000 });

        Assert.EndsWith($"timed out (off_within is 1s; if the device is just slow, {remedy}", result.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Parameter_that_would_falsify_the_status_is_passed_only_to_the_off_action()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var agent = await WriteAgentAsync(keeper, $"""
            tee -a {keeper.Directory}/input | grep -q network-fencing && echo Status: OFF && exit 2
            echo Status: ON
            """);

        var result = await RunAsync(
            keeper, FenceAction.PowerOff, Device(agent, ("network-fencing", "1")) with { NotForStatus = ["network-fencing"] });

        Assert.Equal(PowerStatus.On, result.State);
        Assert.Equal(
            ["action=status", "network-fencing=1", "action=off", "action=status"],
            await File.ReadAllLinesAsync($"{keeper.Directory}/input"));
    }

    [Fact]
    public async Task Agent_of_a_rejected_fence_device_is_not_run_and_the_power_state_is_unknown()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var agent = await WriteAgentAsync(keeper, $"touch {keeper.Directory}/ran; echo Status: OFF; exit 2");

        var result = await RunAsync(keeper, FenceAction.PowerOff, Device(agent) with { Refusal = "it is shared" });

        Assert.Equal((PowerStatus.Unknown, "agent cannot be queried: it is shared"), (result.State, result.Reason));
        Assert.False(File.Exists($"{keeper.Directory}/ran"));
    }

    private static Task<string> WriteAgentAsync(KeeperHarness keeper, string script, string name = "agent") =>
        keeper.WriteExecutableAsync(name, $"#!/bin/sh\n{script}\n");

    private static FenceDeviceSpec Device(string agent, params (string Name, string Value)[] parameters) =>
        new(agent, parameters.ToDictionary(static each => each.Name, static each => each.Value), null, 20_000);

    private static async Task<KeeperEvent.FenceResult> RunAsync(KeeperHarness keeper, FenceAction action, FenceDeviceSpec device)
    {
        await using var daemon = await keeper.ConnectDaemonAsync();
        var command = new KeeperCommand.Fence(1, "n2", action, [[device]], LeasePage.MonotonicNowNs + 60_000_000_000);
        Assert.True(await daemon.Connection.SendAsync(command, CancellationToken.None));
        return await daemon.WaitForEventAsync<KeeperEvent.FenceResult>();
    }
}
