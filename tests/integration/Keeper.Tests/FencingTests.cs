using System.Diagnostics;
using Membership.Keeper.Fencing;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;
using Membership.StandIns;

namespace Membership.Keeper.Tests;

/// <summary>Tests fencing of other nodes through a fake fence agent that has the same interface as a real one.</summary>
[Trait("Depth", "daemons")]
public class FencingTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Fencing_switches_off_both_power_supplies_and_then_verifies_their_status()
    {
        using var device = new FakeFenceDevice("1", "2");
        device.InstallPowerChangeHook("on-off", $"echo it has no power >{device.Folder}/machine");

        var result = await RunFenceActionAsync(FenceAction.PowerOff, [device.CreatePlugSpec("1"), device.CreatePlugSpec("2")]);

        Assert.Equal(PowerStatus.Off, result.State);
        Assert.Equal(["status 1", "status 2", "off 1", "off 2", "status 1", "status 2"], device.AgentCalls);
        Assert.True(File.Exists(Path.Combine(device.Folder, "machine")));
        Assert.Contains(
            "fence_standin (ip pdu, plug 2) reports power off (action off exited with code 0", result.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Devices_in_one_fencing_level_are_queried_in_parallel()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        // Each agent responds only after the other one has been started too.
        var agent = await keeper.WriteExecutableAsync("agent", $"""
            #!/bin/sh
            eval "$(grep -E '^(ip|other)=')"
            touch {keeper.Directory}/$ip.asked
            until [ -e {keeper.Directory}/$other.asked ]; do sleep 0.01; done
            echo Status: OFF
            exit 2
            """);
        FenceDeviceSpec Device(string ip, string other) =>
            new(agent, new Dictionary<string, string> { ["ip"] = ip, ["other"] = other }, null, 20_000);

        Assert.Equal(
            PowerStatus.Off, (await RunFenceActionAsync(keeper, FenceAction.QueryStatus, [Device("a", "b"), Device("b", "a")])).State);
    }

    [Fact]
    public async Task Outlet_that_is_already_off_is_not_switched_again()
    {
        using var device = new FakeFenceDevice("1", "2");
        device.WriteControlFile("power.1", "off");

        Assert.Equal(PowerStatus.Off, (await RunFenceActionAsync(FenceAction.PowerOff, [device.CreatePlugSpec("1")])).State);
        Assert.Equal(["status 1"], device.AgentCalls);
        Assert.Equal(
            PowerStatus.Off,
            (await RunFenceActionAsync(FenceAction.PowerOff, [device.CreatePlugSpec("1"), device.CreatePlugSpec("2")])).State);
        Assert.DoesNotContain("off 1", device.AgentCalls);
        Assert.False(device.IsOn("2"));
    }

    [Theory]
    [InlineData("lies")]     // neither power supply is switched off
    [InlineData("lies.2")]   // one power supply stays on
    public async Task Status_check_detects_a_device_that_reports_success_without_cutting_power(string behaviour)
    {
        using var device = new FakeFenceDevice("1", "2");
        device.WriteControlFile(behaviour);

        var result = await RunFenceActionAsync(FenceAction.PowerOff, [device.CreatePlugSpec("1"), device.CreatePlugSpec("2")]);

        Assert.Equal(PowerStatus.On, result.State);
        Assert.Contains(
            "plug 2) reports power on (action off exited with code 0 and printed: Success: Powered OFF)", result.Reason,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task No_power_supply_is_switched_off_while_the_other_is_unreachable()
    {
        using var device = new FakeFenceDevice("1", "2");
        device.WriteControlFile("dead.2");

        var result = await RunFenceActionAsync(FenceAction.PowerOff, [device.CreatePlugSpec("1"), device.CreatePlugSpec("2")]);

        Assert.Equal(PowerStatus.On, result.State);
        Assert.True(device.IsOn("1"));
        Assert.Equal(
            "fence_standin (ip pdu, plug 2) did not report the power state: the status query exited with code 1 and printed: "
            + "Connection timed out",
            result.Silent);
    }

    [Fact]
    public async Task Fencing_falls_back_to_the_next_level_only_when_a_level_fails()
    {
        using var first = new FakeFenceDevice("1");
        using var second = new FakeFenceDevice("1");
        using var third = new FakeFenceDevice("1");
        first.WriteControlFile("dead");
        second.WriteControlFile("lies");

        var result = await RunFenceActionAsync(
            FenceAction.PowerOff, [first.CreatePlugSpec("1")], [second.CreatePlugSpec("1")], [third.CreatePlugSpec("1")]);

        Assert.Equal(PowerStatus.Off, result.State);
        Assert.False(third.IsOn("1"));
        Assert.Equal(
            PowerStatus.Off,
            (await RunFenceActionAsync(FenceAction.PowerOff, [third.CreatePlugSpec("1")], [first.CreatePlugSpec("1")])).State);
        Assert.DoesNotContain("off 1", first.AgentCalls);
    }

    [Fact]
    public async Task Node_is_off_if_any_level_reports_off_and_is_powered_on_through_that_level()
    {
        using var first = new FakeFenceDevice("1");
        using var second = new FakeFenceDevice("1");
        second.WriteControlFile("power.1", "off");
        IReadOnlyList<FenceDeviceSpec>[] levels = [[first.CreatePlugSpec("1")], [second.CreatePlugSpec("1")]];

        Assert.Equal(PowerStatus.Off, (await RunFenceActionAsync(FenceAction.QueryStatus, levels)).State);
        Assert.Equal(PowerStatus.On, (await RunFenceActionAsync(FenceAction.PowerOn, levels)).State);
        Assert.True(second.IsOn("1"));
        Assert.Equal(PowerStatus.On, (await RunFenceActionAsync(FenceAction.QueryStatus, levels)).State);
    }

    [Fact]
    public async Task Power_on_is_confirmed_only_when_every_device_reports_on()
    {
        using var bmc = new FakeFenceDevice("1");
        using var pdu = new FakeFenceDevice("1", "2");
        IReadOnlyList<FenceDeviceSpec>[] levels = [[bmc.CreatePlugSpec("1")], [pdu.CreatePlugSpec("1"), pdu.CreatePlugSpec("2")]];
        bmc.WriteControlFile("dead");
        Assert.Equal(PowerStatus.Unknown, (await RunFenceActionAsync(FenceAction.PowerOn, levels)).State);

        bmc.DeleteControlFile("dead");
        pdu.WriteControlFile("power.2", "off");
        pdu.WriteControlFile("lies.2");
        var oneSupply = await RunFenceActionAsync(FenceAction.PowerOn, levels);
        Assert.Equal(PowerStatus.Unknown, oneSupply.State);
        Assert.Contains("plug 2", oneSupply.Silent, StringComparison.Ordinal);
        Assert.Contains("plug 2", (await RunFenceActionAsync(FenceAction.QueryStatus, levels)).Silent, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_level_that_stays_off_does_not_keep_later_levels_from_being_switched_on()
    {
        using var bmc = new FakeFenceDevice("1");
        using var pdu = new FakeFenceDevice("1");
        bmc.WriteControlFile("power.1", "off");
        bmc.WriteControlFile("lies");
        pdu.WriteControlFile("power.1", "off");

        Assert.Equal(
            PowerStatus.Off, (await RunFenceActionAsync(FenceAction.PowerOn, [bmc.CreatePlugSpec("1")], [pdu.CreatePlugSpec("1")])).State);
        Assert.True(pdu.IsOn("1"));
    }

    [Fact]
    public async Task Urgent_status_query_does_not_wait_for_a_hanging_bmc()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        using var pdu = new FakeFenceDevice("1");
        using var bmc = new FakeFenceDevice("1");
        bmc.WriteControlFile("hangs");

        var command = CreateFenceCommand(
            1, FenceAction.QueryStatus, null, [bmc.CreatePlugSpec("1", timeoutMs: 600_000)], [pdu.CreatePlugSpec("1")]);
        Assert.True(await daemon.Connection.SendAsync(command with { Hurries = true }, CancellationToken.None));

        Assert.Equal(PowerStatus.On, (await WaitForResultAsync(daemon, 1)).State);
        await keeper.WaitForNoResourceProcessesAsync();
    }

    [Fact]
    public async Task When_all_fence_devices_fail_the_result_lists_each_with_its_error()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        using var device = new FakeFenceDevice("1");
        device.WriteControlFile("password", "right");
        device.WriteControlFile("hangs.2");
        var secret = await WriteSecretAsync(keeper, "wrong");
        var broken = await keeper.WriteExecutableAsync("broken", "#!/bin/sh\necho the interpreter has not found its file >&2\nexit 2\n");
        var withoutInterpreter = await keeper.WriteExecutableAsync("python9", "#!/usr/bin/python9\n");
        var missing = new FenceDeviceSpec("fence_of_nobody", new Dictionary<string, string>(), null, 5000);

        var result = await RunFenceActionAsync(keeper, FenceAction.PowerOff,
            [device.CreatePlugSpec("1", secretFile: secret)], [device.CreatePlugSpec("2", timeoutMs: 500)], [missing],
            [missing with { Agent = broken }], [missing with { Agent = withoutInterpreter }], [missing with { Agent = "../fence" }]);

        Assert.Equal(PowerStatus.Unknown, result.State);
        Assert.All(
            [
                "plug 1) did not report the power state: the status query exited with code 1 and printed: Unable to connect/login",
                "plug 2) did not report the power state: the status query timed out (off_within is 500ms;",
                "fence agent fence_of_nobody not found on this node. On Debian, install the package fence-agents",
                "exited with code 2 and printed: the interpreter has not found its file",
                "python9",
                "a fence agent must be a program name or an absolute path, not ../fence",
            ],
            fragment => Assert.Contains(fragment, result.Reason, StringComparison.Ordinal));
        Assert.DoesNotContain("off 1", device.AgentCalls);
    }

    [Fact]
    public async Task Fencing_succeeds_despite_an_output_flood_and_kills_the_agents_child_processes()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        using var device = new FakeFenceDevice("1");
        device.WriteControlFile("floods", "off");
        device.WriteControlFile("leaves");

        Assert.Equal(PowerStatus.Off, (await RunFenceActionAsync(keeper, FenceAction.PowerOff, [device.CreatePlugSpec("1")])).State);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Fact]
    public async Task Hanging_off_action_is_killed_and_a_status_query_determines_the_result()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        using var device = new FakeFenceDevice("1");
        device.InstallPowerChangeHook("on-off", $"echo off >{device.Folder}/power.1; sleep 1000");

        var result = await RunFenceActionAsync(keeper, FenceAction.PowerOff, [device.CreatePlugSpec("1", timeoutMs: 8000)]);

        Assert.Equal(PowerStatus.Off, result.State);
        Assert.Contains("action off had not returned yet", result.Reason, StringComparison.Ordinal);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Fact]
    public async Task Slow_off_action_keeps_running_during_the_confirming_status_query()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        using var device = new FakeFenceDevice("1");
        // The power is cut only after the confirming status query has begun.
        device.InstallPowerChangeHook("on-off", $"until [ $(grep -c status {device.Folder}/log) -ge 2 ]; do sleep 0.01; done");

        await RunFenceActionAsync(keeper, FenceAction.PowerOff, [device.CreatePlugSpec("1", timeoutMs: 12_000)]);

        Assert.False(device.IsOn("1"));
    }

    [Fact]
    public async Task Automatic_fencing_requires_a_valid_lease_but_an_operator_request_does_not()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        using var device = new FakeFenceDevice("1");

        var underEarlierLease = await RunFenceActionAsync(
            daemon, 1, FenceAction.PowerOff, keeper.Lease.ExpiryCount - 1, [device.CreatePlugSpec("1")]);
        keeper.Lease.WriteDeadline(0);
        var afterExpiry =
            await RunFenceActionAsync(daemon, 2, FenceAction.PowerOff, keeper.Lease.ExpiryCount, [device.CreatePlugSpec("1")]);

        Assert.Equal(
            (PowerStatus.Unknown, "no action was taken: this node's lease has expired"),
            (underEarlierLease.State, underEarlierLease.Reason));
        Assert.Equal((PowerStatus.Unknown, "no action was taken: this node's lease has expired"), (afterExpiry.State, afterExpiry.Reason));
        Assert.Empty(device.AgentCalls);
        Assert.Equal(
            PowerStatus.On, (await RunFenceActionAsync(daemon, 3, FenceAction.QueryStatus, null, [device.CreatePlugSpec("1")])).State);
    }

    [Fact]
    public async Task Lease_expiry_kills_a_running_agent_and_reports_a_queued_request_as_not_started()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        using var device = new FakeFenceDevice("1");
        device.WriteControlFile("hangs", "off");
        device.WriteControlFile("leaves", "off");

        await SendAsync(daemon, 1, FenceAction.PowerOff, keeper.Lease.ExpiryCount, [device.CreatePlugSpec("1", timeoutMs: 600_000)]);
        await WaitForAgentCallAsync(device, "off 1");
        await SendAsync(daemon, 2, FenceAction.PowerOff, keeper.Lease.ExpiryCount, [device.CreatePlugSpec("1", timeoutMs: 600_000)]);
        Assert.True(await daemon.Connection.SendAsync(
            CreateFenceCommand(3, FenceAction.QueryStatus, null, [device.CreatePlugSpec("1")]) with { Node = "n3" },
            CancellationToken.None));
        await WaitForResultAsync(daemon, 3);   // proves that the keeper has received the second request
        keeper.Lease.WriteDeadline(0);

        var (result, waiting) = (await WaitForResultAsync(daemon, 1), await WaitForResultAsync(daemon, 2));
        Assert.Equal((PowerStatus.Unknown, "was aborted while in progress: this node's lease has expired"), (result.State, result.Reason));
        Assert.Equal((PowerStatus.Unknown, "no action was taken: this node's lease has expired"), (waiting.State, waiting.Reason));
        Assert.Empty(keeper.ListResourceProcesses());
        Assert.True(device.IsOn("1"));
    }

    [Fact]
    public async Task Lease_expiry_missed_by_a_frozen_keeper_aborts_earlier_fencing_but_not_later_requests()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        using var device = new FakeFenceDevice("1");
        device.WriteControlFile("hangs", "off");

        await SendAsync(daemon, 1, FenceAction.PowerOff, keeper.Lease.ExpiryCount, [device.CreatePlugSpec("1", timeoutMs: 600_000)]);
        await WaitForAgentCallAsync(device, "off 1");
        _ = ProcessCalls.Kill(keeper.ProcessId, SignalStop);
        keeper.Lease.WriteDeadline(0);
        keeper.GrantLease(TimeSpan.FromMinutes(1));
        device.DeleteControlFile("hangs");
        await SendAsync(daemon, 2, FenceAction.PowerOff, keeper.Lease.ExpiryCount, [device.CreatePlugSpec("1")]);
        _ = ProcessCalls.Kill(keeper.ProcessId, SignalContinue);

        Assert.Equal(PowerStatus.Unknown, (await WaitForResultAsync(daemon, 1)).State);
        Assert.Equal(PowerStatus.Off, (await WaitForResultAsync(daemon, 2)).State);
    }

    [Fact]
    public async Task Agents_time_out_under_a_frozen_keeper_and_overdue_requests_are_not_run_on_resume()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        using var device = new FakeFenceDevice("1", "2");
        device.WriteControlFile("hangs.1");

        await SendAsync(daemon, 1, FenceAction.PowerOff, keeper.Lease.ExpiryCount, [device.CreatePlugSpec("1", timeoutMs: 3000)]);
        await WaitForAgentCallAsync(device, "status 1");
        _ = ProcessCalls.Kill(keeper.ProcessId, SignalStop);
        await Eventually.HoldsAsync(
            "all threads of the keeper be suspended", WaitTimeout,
            () => Directory.GetDirectories($"/proc/{keeper.ProcessId}/task")
                .All(static thread => File.ReadAllText($"{thread}/stat").Contains(") T ", StringComparison.Ordinal)));
        await SendAsync(daemon, 2, FenceAction.PowerOff, keeper.Lease.ExpiryCount, [device.CreatePlugSpec("2", timeoutMs: 1)]);
        await keeper.WaitForNoResourceProcessesAsync();
        _ = ProcessCalls.Kill(keeper.ProcessId, SignalContinue);

        Assert.Contains(
            "received the fencing request after its deadline", (await WaitForResultAsync(daemon, 2)).Reason, StringComparison.Ordinal);
        Assert.True(device.IsOn("2"));
    }

    [Fact]
    public async Task Restarted_keeper_kills_fence_agents_left_by_its_predecessor()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        using var device = new FakeFenceDevice("1");
        device.WriteControlFile("hangs");
        device.WriteControlFile("leaves");
        await SendAsync(daemon, 1, FenceAction.PowerOff, keeper.Lease.ExpiryCount, [device.CreatePlugSpec("1", timeoutMs: 600_000)]);
        await WaitForAgentCallAsync(device, "status 1");

        await keeper.KillKeeperAsync();
        Assert.NotEmpty(keeper.ListResourceProcesses());
        await keeper.StartKeeperAsync();

        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Fact]
    public async Task Password_reaches_the_agent_but_not_command_lines_environments_logs_or_files()
    {
        const string Secret = "\"kept-for-the-agent\"";
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        using var device = new FakeFenceDevice("1");
        device.WriteControlFile("password", Secret);
        device.WriteControlFile("hangs", "status");
        var file = await WriteSecretAsync(keeper, Secret + "\n");
        var echoingAgent = await keeper.WriteExecutableAsync("repeats", "#!/bin/sh\ngrep password=\nexit 1\n");

        await SendAsync(daemon, 1, FenceAction.QueryStatus, null, [device.CreatePlugSpec("1", timeoutMs: 600_000, file)]);
        await WaitForAgentCallAsync(device, "status 1");
        var processDetails = keeper.ListResourceProcesses()
            .Append(keeper.ProcessId)
            .Select(process => File.ReadAllText($"/proc/{process}/cmdline") + File.ReadAllText($"/proc/{process}/environ"))
            .ToList();
        device.DeleteControlFile("hangs");
        var off = await RunFenceActionAsync(daemon, 2, FenceAction.PowerOff, null, [device.CreatePlugSpec("1", secretFile: file)]);
        var echoed = await RunFenceActionAsync(
            daemon, 3, FenceAction.PowerOff, null, [new FenceDeviceSpec(echoingAgent, new Dictionary<string, string>(), file, 5000)]);

        Assert.True(processDetails.Count > 2);
        Assert.All(processDetails, text => Assert.DoesNotContain(Secret, text, StringComparison.Ordinal));
        Assert.Equal(PowerStatus.Off, off.State);
        Assert.Contains("printed: password=\"(hidden)\"", echoed.Reason, StringComparison.Ordinal);
        Assert.DoesNotContain(Secret, keeper.Log, StringComparison.Ordinal);
        Assert.Equal([file], await FindFilesContainingAsync(keeper, Secret));
    }

    [Fact]
    public async Task Secret_file_with_mode_0440_is_read_through_a_symbolic_link()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var file = await WriteSecretAsync(keeper, "password");
        File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.GroupRead);

        Assert.Equal("password", SecretFile.Read(File.CreateSymbolicLink($"{file}.link", file).FullName));
    }

    [Fact]
    public async Task Insecure_or_invalid_secret_file_is_rejected_with_an_explanation()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        using var device = new FakeFenceDevice("1");
        var file = await WriteSecretAsync(keeper, "password");
        async Task<string> ReasonAsync(string path) =>
            (await RunFenceActionAsync(keeper, FenceAction.PowerOff, [device.CreatePlugSpec("1", secretFile: path)])).Reason;

        File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead);
        Assert.Contains($"Run: chmod 600 {file}", await ReasonAsync(file), StringComparison.Ordinal);
        File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        await File.WriteAllTextAsync(file, "password\naction=on\n");
        Assert.Contains("must contain only the secret, as one line", await ReasonAsync(file), StringComparison.Ordinal);
        Assert.Contains("is not a regular file", await ReasonAsync(keeper.Directory), StringComparison.Ordinal);
        Assert.Contains("cannot read secret file", await ReasonAsync(file + "x"), StringComparison.Ordinal);
        Assert.Empty(device.AgentCalls);
    }

    [Fact]
    public async Task Agent_parameter_with_a_newline_is_rejected()
    {
        using var device = new FakeFenceDevice("1");
        var plug = device.CreatePlugSpec("1");

        var result = await RunFenceActionAsync(
            FenceAction.QueryStatus,
            [plug with { Parameters = new Dictionary<string, string>(plug.Parameters) { ["username"] = "ha\naction=off" } }]);

        Assert.Equal(PowerStatus.Unknown, result.State);
        Assert.Empty(device.AgentCalls);
    }

    [Fact]
    public async Task Fence_requests_for_one_node_run_in_sequence_and_duplicates_run_once()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        using var device = new FakeFenceDevice("1");
        device.WriteControlFile("slow", "1 off");

        await SendAsync(daemon, 1, FenceAction.PowerOff, null, [device.CreatePlugSpec("1")]);
        await SendAsync(daemon, 1, FenceAction.PowerOff, null, [device.CreatePlugSpec("1")]);
        await SendAsync(daemon, 2, FenceAction.PowerOn, null, [device.CreatePlugSpec("1")]);
        await WaitForResultAsync(daemon, 2);

        Assert.Equal([1, 2], daemon.Events.OfType<KeeperEvent.FenceResult>().Select(static keeperEvent => keeperEvent.Number));
        Assert.Equal(["status 1", "off 1", "status 1", "status 1", "on 1", "status 1"], device.AgentCalls);
    }

    [Fact]
    public async Task Power_off_request_supersedes_a_running_status_query()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        using var device = new FakeFenceDevice("1");
        device.WriteControlFile("hangs");
        await SendAsync(daemon, 1, FenceAction.QueryStatus, null, [device.CreatePlugSpec("1", timeoutMs: 600_000)]);
        await WaitForAgentCallAsync(device, "status 1");
        device.DeleteControlFile("hangs");

        Assert.Equal(
            PowerStatus.Off,
            (await RunFenceActionAsync(daemon, 2, FenceAction.PowerOff, keeper.Lease.ExpiryCount, [device.CreatePlugSpec("1")])).State);
        Assert.Contains("was superseded", (await WaitForResultAsync(daemon, 1)).Reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Fence_request_requires_hello_and_continues_after_the_daemon_disconnects()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var clientWithoutHello =
            new FakeDaemonConnection(await KeeperConnection.ConnectAsync(keeper.Directory, CancellationToken.None));
        using var device = new FakeFenceDevice("1", "2");
        device.WriteControlFile("slow", "1 off");
        await SendAsync(clientWithoutHello, 1, FenceAction.PowerOff, null, [device.CreatePlugSpec("1")]);
        await clientWithoutHello.WaitForEventAsync<KeeperEvent.Rejected>();
        Assert.Empty(device.AgentCalls);

        await using (var daemon = await keeper.ConnectDaemonAsync())
        {
            await SendAsync(daemon, 1, FenceAction.PowerOff, keeper.Lease.ExpiryCount, [device.CreatePlugSpec("1")]);
            await WaitForAgentCallAsync(device, "off 1");
        }

        await Eventually.HoldsAsync("the node be powered off", WaitTimeout, () => !device.IsOn("1"), () => keeper.Log);
    }

    private const int SignalStop = 19;
    private const int SignalContinue = 18;

    private static async Task<KeeperEvent.FenceResult> RunFenceActionAsync(
        FenceAction action, params IReadOnlyList<FenceDeviceSpec>[] levels)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        return await RunFenceActionAsync(keeper, action, levels);
    }

    private static async Task<KeeperEvent.FenceResult> RunFenceActionAsync(
        KeeperHarness keeper, FenceAction action, params IReadOnlyList<FenceDeviceSpec>[] levels)
    {
        await using var daemon = await keeper.ConnectDaemonAsync();
        return await RunFenceActionAsync(daemon, 1, action, keeper.Lease.ExpiryCount, levels);
    }

    private static async Task<KeeperEvent.FenceResult> RunFenceActionAsync(
        FakeDaemonConnection daemon, ulong number, FenceAction action, long? expiryCount, params IReadOnlyList<FenceDeviceSpec>[] levels)
    {
        await SendAsync(daemon, number, action, expiryCount, levels);
        return await WaitForResultAsync(daemon, number);
    }

    private static async Task SendAsync(
        FakeDaemonConnection daemon, ulong number, FenceAction action, long? expiryCount, params IReadOnlyList<FenceDeviceSpec>[] levels) =>
        Assert.True(await daemon.Connection.SendAsync(CreateFenceCommand(number, action, expiryCount, levels), CancellationToken.None));

    private static KeeperCommand.Fence CreateFenceCommand(
        ulong number, FenceAction action, long? expiryCount, params IReadOnlyList<FenceDeviceSpec>[] levels) =>
        new(
            number, "n2", action, levels,
            LeasePage.MonotonicNowNs + (levels.Sum(static level => level.Max(static device => device.TimeoutMs)) * 1_000_000), expiryCount);

    private static Task<KeeperEvent.FenceResult> WaitForResultAsync(FakeDaemonConnection daemon, ulong number) =>
        daemon.WaitForEventAsync<KeeperEvent.FenceResult>(keeperEvent => keeperEvent.Number == number);

    private static Task WaitForAgentCallAsync(FakeFenceDevice device, string call) =>
        Eventually.HoldsAsync(
            $"the agent run {call}", WaitTimeout, () => device.AgentCalls.Contains(call), () => string.Join(", ", device.AgentCalls));

    /// <summary>
    /// Lists the files in the keeper's directory that contain the text. Uses grep, which skips the keeper's sockets and pipes.
    /// </summary>
    private static async Task<string[]> FindFilesContainingAsync(KeeperHarness keeper, string text)
    {
        // Never null: Process.Start throws on failure.
        using var search = Process.Start(new ProcessStartInfo(
            "grep",
            [
                "--recursive", "--devices=skip", "--files-with-matches", "--fixed-strings", text, keeper.Directory,
            ])
        { RedirectStandardOutput = true })!;
        return (await search.StandardOutput.ReadToEndAsync()).Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }

    private static async Task<string> WriteSecretAsync(KeeperHarness keeper, string text)
    {
        var path = await keeper.WriteExecutableAsync("secret", text);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        return path;
    }
}
