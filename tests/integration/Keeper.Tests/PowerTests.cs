using System.Diagnostics;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;
using Membership.StandIns;

namespace Membership.Keeper.Tests;

/// <summary>Tests fencing of other nodes through a fake fence agent that has the same interface as a real one.</summary>
public class PowerTests
{
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Both_supplies_are_cut_and_asked_after_it()
    {
        using var device = new StandInDevice("1", "2");
        device.Hook("on-off", $"echo it has no power >{device.Folder}/machine");

        var answer = await DoAsync(PowerAction.Off, [device.Plug("1"), device.Plug("2")]);

        Assert.Equal(PowerState.Off, answer.State);
        Assert.Equal(["status 1", "status 2", "off 1", "off 2", "status 1", "status 2"], device.Calls);
        Assert.True(File.Exists(Path.Combine(device.Folder, "machine")));
        Assert.Contains("fence_standin (ip pdu, plug 2) reports power off (action off exited with code 0", answer.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Two_devices_of_one_level_are_spoken_to_side_by_side()
    {
        await using var keeper = await KeeperRun.StartAsync();
        // Each agent responds only after the other one has been started too.
        var agent = await keeper.WriteAsync("agent", $"""
            #!/bin/sh
            eval "$(grep -E '^(ip|other)=')"
            touch {keeper.Directory}/$ip.asked
            until [ -e {keeper.Directory}/$other.asked ]; do sleep 0.01; done
            echo Status: OFF
            exit 2
            """);
        FenceDeviceSpec Device(string ip, string other) => new(agent, new Dictionary<string, string> { ["ip"] = ip, ["other"] = other }, null, 20_000);

        Assert.Equal(PowerState.Off, (await DoAsync(keeper, PowerAction.Status, [Device("a", "b"), Device("b", "a")])).State);
    }

    [Fact]
    public async Task What_is_off_already_is_not_switched()
    {
        using var device = new StandInDevice("1", "2");
        device.Set("power.1", "off");

        Assert.Equal(PowerState.Off, (await DoAsync(PowerAction.Off, [device.Plug("1")])).State);
        Assert.Equal(["status 1"], device.Calls);
        Assert.Equal(PowerState.Off, (await DoAsync(PowerAction.Off, [device.Plug("1"), device.Plug("2")])).State);
        Assert.DoesNotContain("off 1", device.Calls);
        Assert.False(device.IsOn("2"));
    }

    [Theory]
    [InlineData("lies")]     // neither power supply is switched off
    [InlineData("lies.2")]   // one power supply stays on
    public async Task A_device_that_says_ok_and_does_nothing_is_caught_by_its_status(string behaviour)
    {
        using var device = new StandInDevice("1", "2");
        device.Set(behaviour);

        var answer = await DoAsync(PowerAction.Off, [device.Plug("1"), device.Plug("2")]);

        Assert.Equal(PowerState.On, answer.State);
        Assert.Contains("plug 2) reports power on (action off exited with code 0 and printed: Success: Powered OFF)", answer.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task No_supply_is_cut_while_the_other_cannot_be_reached()
    {
        using var device = new StandInDevice("1", "2");
        device.Set("dead.2");

        var answer = await DoAsync(PowerAction.Off, [device.Plug("1"), device.Plug("2")]);

        Assert.Equal(PowerState.On, answer.State);
        Assert.True(device.IsOn("1"));
        Assert.Equal("fence_standin (ip pdu, plug 2) did not report the power state: the status query exited with code 1 and printed: Connection timed out", answer.Silent);
    }

    [Fact]
    public async Task The_next_level_is_asked_when_one_does_not_do_it()
    {
        using var first = new StandInDevice("1");
        using var second = new StandInDevice("1");
        using var third = new StandInDevice("1");
        first.Set("dead");
        second.Set("lies");

        var answer = await DoAsync(PowerAction.Off, [first.Plug("1")], [second.Plug("1")], [third.Plug("1")]);

        Assert.Equal(PowerState.Off, answer.State);
        Assert.False(third.IsOn("1"));
        Assert.Equal(PowerState.Off, (await DoAsync(PowerAction.Off, [third.Plug("1")], [first.Plug("1")])).State);
        Assert.DoesNotContain("off 1", first.Calls);
    }

    [Fact]
    public async Task A_machine_that_one_level_has_switched_off_is_off_and_gets_its_power_back_there()
    {
        using var first = new StandInDevice("1");
        using var second = new StandInDevice("1");
        second.Set("power.1", "off");
        IReadOnlyList<FenceDeviceSpec>[] levels = [[first.Plug("1")], [second.Plug("1")]];

        Assert.Equal(PowerState.Off, (await DoAsync(PowerAction.Status, levels)).State);
        Assert.Equal(PowerState.On, (await DoAsync(PowerAction.On, levels)).State);
        Assert.True(second.IsOn("1"));
        Assert.Equal(PowerState.On, (await DoAsync(PowerAction.Status, levels)).State);
    }

    [Fact]
    public async Task Power_on_is_confirmed_only_when_every_device_reports_on()
    {
        using var board = new StandInDevice("1");
        using var strip = new StandInDevice("1", "2");
        IReadOnlyList<FenceDeviceSpec>[] levels = [[board.Plug("1")], [strip.Plug("1"), strip.Plug("2")]];
        board.Set("dead");
        Assert.Equal(PowerState.Unknown, (await DoAsync(PowerAction.On, levels)).State);

        board.Clear("dead");
        strip.Set("power.2", "off");
        strip.Set("lies.2");
        var oneSupply = await DoAsync(PowerAction.On, levels);
        Assert.Equal(PowerState.Unknown, oneSupply.State);
        Assert.Contains("plug 2", oneSupply.Silent, StringComparison.Ordinal);
        Assert.Contains("plug 2", (await DoAsync(PowerAction.Status, levels)).Silent, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_level_that_stays_off_does_not_keep_later_levels_from_being_switched_on()
    {
        using var board = new StandInDevice("1");
        using var strip = new StandInDevice("1");
        board.Set("power.1", "off");
        board.Set("lies");
        strip.Set("power.1", "off");

        Assert.Equal(PowerState.Off, (await DoAsync(PowerAction.On, [board.Plug("1")], [strip.Plug("1")])).State);
        Assert.True(strip.IsOn("1"));
    }

    [Fact]
    public async Task Who_hurries_is_not_held_up_by_a_board_that_died_with_its_machine()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        using var strip = new StandInDevice("1");
        using var board = new StandInDevice("1");
        board.Set("hangs");

        var command = Command(1, PowerAction.Status, null, [board.Plug("1", timeoutMs: 600_000)], [strip.Plug("1")]);
        Assert.True(await daemon.Link.SendAsync(command with { Hurries = true }, CancellationToken.None));

        Assert.Equal(PowerState.On, (await AnswerAsync(daemon, 1)).State);
        await keeper.NothingRunsAsync();
    }

    [Fact]
    public async Task Where_nobody_answers_each_device_is_named_with_what_was_wrong()
    {
        await using var keeper = await KeeperRun.StartAsync();
        using var device = new StandInDevice("1");
        device.Set("password", "right");
        device.Set("hangs.2");
        var secret = await WriteSecretAsync(keeper, "wrong");
        var broken = await keeper.WriteAsync("broken", "#!/bin/sh\necho the interpreter has not found its file >&2\nexit 2\n");
        var withoutInterpreter = await keeper.WriteAsync("python9", "#!/usr/bin/python9\n");
        var missing = new FenceDeviceSpec("fence_of_nobody", new Dictionary<string, string>(), null, 5000);

        var answer = await DoAsync(keeper, PowerAction.Off,
            [device.Plug("1", secretFile: secret)], [device.Plug("2", timeoutMs: 500)], [missing], [missing with { Agent = broken }], [missing with { Agent = withoutInterpreter }], [missing with { Agent = "../fence" }]);

        Assert.Equal(PowerState.Unknown, answer.State);
        Assert.All(
            [
                "plug 1) did not report the power state: the status query exited with code 1 and printed: Unable to connect/login",
                "plug 2) did not report the power state: the status query timed out (off_within is 500ms;",
                "fence agent fence_of_nobody not found on this node. On Debian, install the package fence-agents",
                "exited with code 2 and printed: the interpreter has not found its file",
                "python9",
                "a fence agent must be a program name or an absolute path, not ../fence",
            ],
            words => Assert.Contains(words, answer.Reason, StringComparison.Ordinal));
        Assert.DoesNotContain("off 1", device.Calls);
    }

    [Fact]
    public async Task Of_a_flood_the_end_counts_and_children_do_not_outlive_the_order()
    {
        await using var keeper = await KeeperRun.StartAsync();
        using var device = new StandInDevice("1");
        device.Set("floods", "off");
        device.Set("leaves");

        Assert.Equal(PowerState.Off, (await DoAsync(keeper, PowerAction.Off, [device.Plug("1")])).State);
        Assert.Empty(keeper.Marked());
    }

    [Fact]
    public async Task An_off_that_does_not_end_is_killed_and_what_it_did_is_asked_for()
    {
        await using var keeper = await KeeperRun.StartAsync();
        using var device = new StandInDevice("1");
        device.Hook("on-off", $"echo off >{device.Folder}/power.1; sleep 1000");

        var answer = await DoAsync(keeper, PowerAction.Off, [device.Plug("1", timeoutMs: 8000)]);

        Assert.Equal(PowerState.Off, answer.State);
        Assert.Contains("action off had not returned yet", answer.Reason, StringComparison.Ordinal);
        Assert.Empty(keeper.Marked());
    }

    [Fact]
    public async Task A_slow_off_is_not_killed_to_make_time_for_the_confirmation()
    {
        await using var keeper = await KeeperRun.StartAsync();
        using var device = new StandInDevice("1");
        // The power is cut only after the confirming status query has begun.
        device.Hook("on-off", $"until [ $(grep -c status {device.Folder}/log) -ge 2 ]; do sleep 0.01; done");

        await DoAsync(keeper, PowerAction.Off, [device.Plug("1", timeoutMs: 12_000)]);

        Assert.False(device.IsOn("1"));
    }

    [Fact]
    public async Task Without_its_lease_nothing_begins_and_an_operator_needs_none()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        using var device = new StandInDevice("1");

        var earlier = await DoAsync(daemon, 1, PowerAction.Off, keeper.Lease.ExpiryCount - 1, [device.Plug("1")]);
        keeper.Lease.Write(0);
        var over = await DoAsync(daemon, 2, PowerAction.Off, keeper.Lease.ExpiryCount, [device.Plug("1")]);

        Assert.Equal((PowerState.Unknown, "no action was taken: this node's lease has expired"), (earlier.State, earlier.Reason));
        Assert.Equal((PowerState.Unknown, "no action was taken: this node's lease has expired"), (over.State, over.Reason));
        Assert.Empty(device.Calls);
        Assert.Equal(PowerState.On, (await DoAsync(daemon, 3, PowerAction.Status, null, [device.Plug("1")])).State);
    }

    [Fact]
    public async Task The_end_of_the_lease_kills_an_agent_in_the_middle_and_says_of_a_waiting_order_that_it_did_nothing()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        using var device = new StandInDevice("1");
        device.Set("hangs", "off");
        device.Set("leaves", "off");

        await SendAsync(daemon, 1, PowerAction.Off, keeper.Lease.ExpiryCount, [device.Plug("1", timeoutMs: 600_000)]);
        await BeginsAsync(device, "off 1");
        await SendAsync(daemon, 2, PowerAction.Off, keeper.Lease.ExpiryCount, [device.Plug("1", timeoutMs: 600_000)]);
        Assert.True(await daemon.Link.SendAsync(Command(3, PowerAction.Status, null, [device.Plug("1")]) with { Node = "n3" }, CancellationToken.None));
        await AnswerAsync(daemon, 3);   // proves that the keeper has received the second request
        keeper.Lease.Write(0);

        var (answer, waiting) = (await AnswerAsync(daemon, 1), await AnswerAsync(daemon, 2));
        Assert.Equal((PowerState.Unknown, "was aborted while in progress: this node's lease has expired"), (answer.State, answer.Reason));
        Assert.Equal((PowerState.Unknown, "no action was taken: this node's lease has expired"), (waiting.State, waiting.Reason));
        Assert.Empty(keeper.Marked());
        Assert.True(device.IsOn("1"));
    }

    [Fact]
    public async Task A_lease_that_ended_and_was_renewed_unseen_kills_it_too_and_not_what_came_later()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        using var device = new StandInDevice("1");
        device.Set("hangs", "off");

        await SendAsync(daemon, 1, PowerAction.Off, keeper.Lease.ExpiryCount, [device.Plug("1", timeoutMs: 600_000)]);
        await BeginsAsync(device, "off 1");
        _ = ProcessCalls.Kill(keeper.Id, SignalStop);
        keeper.Lease.Write(0);
        keeper.Grant(TimeSpan.FromMinutes(1));
        device.Clear("hangs");
        await SendAsync(daemon, 2, PowerAction.Off, keeper.Lease.ExpiryCount, [device.Plug("1")]);
        _ = ProcessCalls.Kill(keeper.Id, SignalContinue);

        Assert.Equal(PowerState.Unknown, (await AnswerAsync(daemon, 1)).State);
        Assert.Equal(PowerState.Off, (await AnswerAsync(daemon, 2)).State);
    }

    [Fact]
    public async Task A_frozen_keeper_leaves_no_agent_beyond_its_time_and_begins_none_when_it_wakes()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        using var device = new StandInDevice("1", "2");
        device.Set("hangs.1");

        await SendAsync(daemon, 1, PowerAction.Off, keeper.Lease.ExpiryCount, [device.Plug("1", timeoutMs: 3000)]);
        await BeginsAsync(device, "status 1");
        _ = ProcessCalls.Kill(keeper.Id, SignalStop);
        await Eventually.HoldsAsync("all threads of the keeper be suspended", Deadline, () => Directory.GetDirectories($"/proc/{keeper.Id}/task").All(static thread => File.ReadAllText($"{thread}/stat").Contains(") T ", StringComparison.Ordinal)));
        await SendAsync(daemon, 2, PowerAction.Off, keeper.Lease.ExpiryCount, [device.Plug("2", timeoutMs: 1)]);
        await keeper.NothingRunsAsync();
        _ = ProcessCalls.Kill(keeper.Id, SignalContinue);

        Assert.Contains("received the fencing request after its deadline", (await AnswerAsync(daemon, 2)).Reason, StringComparison.Ordinal);
        Assert.True(device.IsOn("2"));
    }

    [Fact]
    public async Task What_a_killed_keeper_has_left_is_ended_by_the_next_one()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        using var device = new StandInDevice("1");
        device.Set("hangs");
        device.Set("leaves");
        await SendAsync(daemon, 1, PowerAction.Off, keeper.Lease.ExpiryCount, [device.Plug("1", timeoutMs: 600_000)]);
        await BeginsAsync(device, "status 1");

        await keeper.KillKeeperAsync();
        Assert.NotEmpty(keeper.Marked());
        await keeper.StartKeeperAsync();

        Assert.Empty(keeper.Marked());
    }

    [Fact]
    public async Task A_password_is_seen_by_the_agent_alone()
    {
        const string Secret = "\"kept-for-the-agent\"";
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        using var device = new StandInDevice("1");
        device.Set("password", Secret);
        device.Set("hangs", "status");
        var file = await WriteSecretAsync(keeper, Secret + "\n");
        var repeats = await keeper.WriteAsync("repeats", "#!/bin/sh\ngrep password=\nexit 1\n");

        await SendAsync(daemon, 1, PowerAction.Status, null, [device.Plug("1", timeoutMs: 600_000, file)]);
        await BeginsAsync(device, "status 1");
        var seen = keeper.Marked().Append(keeper.Id).Select(process => File.ReadAllText($"/proc/{process}/cmdline") + File.ReadAllText($"/proc/{process}/environ")).ToList();
        device.Clear("hangs");
        var off = await DoAsync(daemon, 2, PowerAction.Off, null, [device.Plug("1", secretFile: file)]);
        var repeated = await DoAsync(daemon, 3, PowerAction.Off, null, [new FenceDeviceSpec(repeats, new Dictionary<string, string>(), file, 5000)]);

        Assert.True(seen.Count > 2);
        Assert.All(seen, text => Assert.DoesNotContain(Secret, text, StringComparison.Ordinal));
        Assert.Equal(PowerState.Off, off.State);
        Assert.Contains("printed: password=\"(secret)\"", repeated.Reason, StringComparison.Ordinal);
        Assert.DoesNotContain(Secret, keeper.Log, StringComparison.Ordinal);
        Assert.Equal([file], await FilesWithAsync(keeper, Secret));
    }

    [Fact]
    public async Task A_secret_file_that_is_not_for_its_owner_alone_is_refused_with_the_remedy()
    {
        await using var keeper = await KeeperRun.StartAsync();
        using var device = new StandInDevice("1");
        var file = await WriteSecretAsync(keeper, "password");
        async Task<string> ReasonAsync(string path) => (await DoAsync(keeper, PowerAction.Off, [device.Plug("1", secretFile: path)])).Reason;

        File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead);
        Assert.Contains($"Run: chmod 600 {file}", await ReasonAsync(file), StringComparison.Ordinal);
        File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        await File.WriteAllTextAsync(file, "password\naction=on\n");
        Assert.Contains("must contain only the secret, as one line", await ReasonAsync(file), StringComparison.Ordinal);
        Assert.Contains("is not a regular file", await ReasonAsync(keeper.Directory), StringComparison.Ordinal);
        Assert.Contains("cannot read secret file", await ReasonAsync(file + "x"), StringComparison.Ordinal);
        Assert.Empty(device.Calls);
    }

    [Fact]
    public async Task A_parameter_gives_the_agent_no_second_line()
    {
        using var device = new StandInDevice("1");
        var plug = device.Plug("1");

        var answer = await DoAsync(PowerAction.Status, [plug with { Parameters = new Dictionary<string, string>(plug.Parameters) { ["username"] = "ha\naction=off" } }]);

        Assert.Equal(PowerState.Unknown, answer.State);
        Assert.Empty(device.Calls);
    }

    [Fact]
    public async Task Orders_for_one_machine_wait_for_each_other_and_the_same_one_is_done_once()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        using var device = new StandInDevice("1");
        device.Set("slow", "1 off");

        await SendAsync(daemon, 1, PowerAction.Off, null, [device.Plug("1")]);
        await SendAsync(daemon, 1, PowerAction.Off, null, [device.Plug("1")]);
        await SendAsync(daemon, 2, PowerAction.On, null, [device.Plug("1")]);
        await AnswerAsync(daemon, 2);

        Assert.Equal([1, 2], daemon.Told.OfType<KeeperEvent.FenceResult>().Select(static told => told.Number));
        Assert.Equal(["status 1", "off 1", "status 1", "status 1", "on 1", "status 1"], device.Calls);
    }

    [Fact]
    public async Task A_question_gives_way_to_a_shot()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        using var device = new StandInDevice("1");
        device.Set("hangs");
        await SendAsync(daemon, 1, PowerAction.Status, null, [device.Plug("1", timeoutMs: 600_000)]);
        await BeginsAsync(device, "status 1");
        device.Clear("hangs");

        Assert.Equal(PowerState.Off, (await DoAsync(daemon, 2, PowerAction.Off, keeper.Lease.ExpiryCount, [device.Plug("1")])).State);
        Assert.Contains("was superseded", (await AnswerAsync(daemon, 1)).Reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Only_the_daemon_that_said_hello_last_is_obeyed_and_its_shot_goes_on_without_it()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var stranger = new TestDaemon(await KeeperConnection.ConnectAsync(keeper.Directory, CancellationToken.None));
        using var device = new StandInDevice("1", "2");
        device.Set("slow", "1 off");
        await SendAsync(stranger, 1, PowerAction.Off, null, [device.Plug("1")]);
        await stranger.SeeAsync<KeeperEvent.Rejected>();
        Assert.Empty(device.Calls);

        await using (var daemon = await keeper.GreetAsync())
        {
            await SendAsync(daemon, 1, PowerAction.Off, keeper.Lease.ExpiryCount, [device.Plug("1")]);
            await BeginsAsync(device, "off 1");
        }

        await Eventually.HoldsAsync("the node be powered off", Deadline, () => !device.IsOn("1"), () => keeper.Log);
    }

    private const int SignalStop = 19;
    private const int SignalContinue = 18;

    private static async Task<KeeperEvent.FenceResult> DoAsync(PowerAction action, params IReadOnlyList<FenceDeviceSpec>[] levels)
    {
        await using var keeper = await KeeperRun.StartAsync();
        return await DoAsync(keeper, action, levels);
    }

    private static async Task<KeeperEvent.FenceResult> DoAsync(KeeperRun keeper, PowerAction action, params IReadOnlyList<FenceDeviceSpec>[] levels)
    {
        await using var daemon = await keeper.GreetAsync();
        return await DoAsync(daemon, 1, action, keeper.Lease.ExpiryCount, levels);
    }

    private static async Task<KeeperEvent.FenceResult> DoAsync(TestDaemon daemon, ulong number, PowerAction action, long? breaks, params IReadOnlyList<FenceDeviceSpec>[] levels)
    {
        await SendAsync(daemon, number, action, breaks, levels);
        return await AnswerAsync(daemon, number);
    }

    private static async Task SendAsync(TestDaemon daemon, ulong number, PowerAction action, long? breaks, params IReadOnlyList<FenceDeviceSpec>[] levels) =>
        Assert.True(await daemon.Link.SendAsync(Command(number, action, breaks, levels), CancellationToken.None));

    private static KeeperCommand.Fence Command(ulong number, PowerAction action, long? breaks, params IReadOnlyList<FenceDeviceSpec>[] levels) =>
        new(number, "n2", action, levels, LeasePage.Now + (levels.Sum(static level => level.Max(static device => device.TimeoutMs)) * 1_000_000), breaks);

    private static Task<KeeperEvent.FenceResult> AnswerAsync(TestDaemon daemon, ulong number) => daemon.SeeAsync<KeeperEvent.FenceResult>(told => told.Number == number);

    private static Task BeginsAsync(StandInDevice device, string call) => Eventually.HoldsAsync($"the agent run {call}", Deadline, () => device.Calls.Contains(call), () => string.Join(", ", device.Calls));

    /// <summary>Lists the files in the keeper's directory that contain the text. Uses grep, which skips the keeper's sockets and pipes.</summary>
    private static async Task<string[]> FilesWithAsync(KeeperRun keeper, string text)
    {
        using var search = Process.Start(new ProcessStartInfo("grep", ["--recursive", "--devices=skip", "--files-with-matches", "--fixed-strings", text, keeper.Directory]) { RedirectStandardOutput = true })!;   // never null: Process.Start throws on failure
        return (await search.StandardOutput.ReadToEndAsync()).Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }

    private static async Task<string> WriteSecretAsync(KeeperRun keeper, string text)
    {
        var path = await keeper.WriteAsync("secret", text);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        return path;
    }
}
