using Grpc.Core;
using Membership.Daemon.Reconfiguration;
using Membership.Daemon.Tests.Streams;
using Membership.Grpc.Errors;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests;

/// <summary>Tests AdminService over a real Unix socket.</summary>
public sealed class AdminServiceTests
{
    [Fact]
    public async Task Votes_of_a_node_change_at_all_members_and_expected_votes_with_them()
    {
        await using var daemons = await TestDaemons.StartAsync(3);
        using var channel = daemons[0].Connect();
        var admin = new Proto.AdminService.AdminServiceClient(channel);
        await UntilAsync(daemons, state => state is { IsQuorate: true, Votes: 3 });

        var answer = await admin.SetVotesAsync(new Proto.SetVotesRequest { Node = 3, Votes = 5 }, deadline: DateTime.UtcNow.AddSeconds(20));

        Assert.Equal(7UL, answer.VotesExpected);
        await UntilAsync(daemons, state => state is { Votes: 7, Needed: 4, Expected: 7 });
    }

    [Fact]
    public async Task A_change_that_cannot_be_is_refused_with_a_reason_and_changes_nothing()
    {
        await using var daemons = await TestDaemons.StartAsync(3);
        using var channel = daemons[1].Connect();
        var admin = new Proto.AdminService.AdminServiceClient(channel);
        await UntilAsync(daemons, state => state is { IsQuorate: true, Votes: 3 });

        var unknown = await Assert.ThrowsAsync<RpcException>(async () => await admin.SetVotesAsync(new Proto.SetVotesRequest { Node = 9, Votes = 1 }));
        var nothing = await Assert.ThrowsAsync<RpcException>(async () => await admin.SetExpectedVotesAsync(new Proto.SetExpectedVotesRequest()));
        var tooFew = await Assert.ThrowsAsync<RpcException>(async () => await admin.SetExpectedVotesAsync(new Proto.SetExpectedVotesRequest { Votes = 2 }));
        var tooMany = await Assert.ThrowsAsync<RpcException>(async () => await admin.SetExpectedVotesAsync(new Proto.SetExpectedVotesRequest { Votes = 30 }));

        Assert.Equal((StatusCode.NotFound, "NODE_NOT_FOUND"), (unknown.StatusCode, RichError.From(unknown)?.Reason));
        Assert.Equal((StatusCode.InvalidArgument, "EXPECTED_VOTES"), (nothing.StatusCode, RichError.From(nothing)?.Reason));
        Assert.Equal((StatusCode.FailedPrecondition, "QUORUM_CHANGE_REFUSED"), (tooFew.StatusCode, RichError.From(tooFew)?.Reason));
        Assert.Equal((StatusCode.FailedPrecondition, "QUORUM_CHANGE_REFUSED"), (tooMany.StatusCode, RichError.From(tooMany)?.Reason));
        Assert.Contains("would lose quorum", tooMany.Status.Detail, StringComparison.Ordinal);
        Assert.All(daemons.All, daemon => Assert.Equal((3UL, 3UL), (daemon.Verdicts.Current!.State.Votes, daemon.Verdicts.Current.State.Expected)));
    }

    [Fact]
    public async Task Waiting_for_all_ends_at_every_member_when_the_operator_vouches_for_the_missing()
    {
        await using var daemons = await TestDaemons.StartAsync(2, quorum: "{ mode: majority, wait_for_all: true }", absent: 1);
        using var channel = daemons[1].Connect();
        await UntilAsync(daemons, state => state is { IsQuorate: false, IsSynchronizing: false } && state.Members.Count(member => member.IsPresent) == 2);
        var before = daemons[0].Verdicts.Current!.State.Reason;   // not null: the wait above saw a quorum state

        await new Proto.AdminService.AdminServiceClient(channel).CancelWaitForAllAsync(new Proto.CancelWaitForAllRequest(), deadline: DateTime.UtcNow.AddSeconds(20));

        await UntilAsync(daemons, state => state is { IsQuorate: true, Votes: 2, Needed: 2 });
        Assert.Contains("no saved cluster state", before, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_change_asked_of_a_node_that_has_left_is_unavailable_and_says_so()
    {
        await using var daemons = await TestDaemons.StartAsync(1);
        using var channel = daemons[0].Connect();
        await daemons[0].LeaveAsync();

        var refused = await Assert.ThrowsAsync<RpcException>(async () => await new Proto.AdminService.AdminServiceClient(channel).CancelWaitForAllAsync(new Proto.CancelWaitForAllRequest()));

        Assert.Equal((StatusCode.Unavailable, "DAEMON_STOPPED"), (refused.StatusCode, RichError.From(refused)?.Reason));
    }

    [Fact]
    public async Task A_leave_is_answered_before_it_happens()
    {
        await using var daemons = await TestDaemons.StartAsync(1);
        using var channel = daemons[0].Connect();

        await new Proto.AdminService.AdminServiceClient(channel).LeaveAsync(new Proto.LeaveRequest());

        await daemons[0].AskedToLeave.Task.WaitAsync(TestDaemons.Limit);
    }

    [Fact]
    public async Task A_reload_names_mistakes_with_their_place_and_applies_nothing_then()
    {
        await using var daemons = await TestDaemons.StartAsync(1);
        using var channel = daemons[0].Connect();
        await File.AppendAllTextAsync(daemons[0].File, "timming: fast\n");
        await TestDaemon.WriteKeysAsync(KeyFileOf(daemons[0]), $"1 accepted {TestDaemon.Secret("k")}", $"2 active {TestDaemon.Secret("other")}");

        var answer = await new Proto.AdminService.AdminServiceClient(channel).ReloadAsync(new Proto.ReloadRequest { Apply = true });

        var mistake = Assert.Single(answer.Mistakes);
        Assert.Equal((6U, 1U, false), (mistake.Line, mistake.Column, answer.Applied));
        Assert.Contains("timing", mistake.Message, StringComparison.Ordinal);
        Assert.Equal(1, Assert.Single(daemons[0].Reload.Keys).Id);
    }

    [Fact]
    public async Task A_reload_by_signal_exchanges_keys_that_are_right_although_the_configuration_has_a_mistake()
    {
        await using var daemons = await TestDaemons.StartAsync(1);
        await File.AppendAllTextAsync(daemons[0].File, "timming: fast\n");
        await TestDaemon.WriteKeysAsync(KeyFileOf(daemons[0]), $"1 accepted {TestDaemon.Secret("k")}", $"2 active {TestDaemon.Secret("other")}");
        using var ends = new CancellationTokenSource();
        var feed = new ConfigurationSignals();

        await File.WriteAllTextAsync(daemons[0].Socket + "x", "");
        var running = new ReloadLoop(feed, daemons[0].Reload, daemons[0].Log).RunAsync(ends.Token);
        feed.RequestReload();
        await daemons[0].Log.FirstOf(6065).WaitAsync(TestDaemons.Limit);
        var known = await daemons[0].Host.QueryAsync(ring => ring.Node.Configuration, ends.Token);
        await ends.CancelAsync();
        await running;

        Assert.Equal(2, daemons[0].Reload.Keys.Single(key => key.Active).Id);
        Assert.Contains("timing", Assert.Single(known.Files).Problem, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_reload_says_what_needs_a_restart_and_exchanges_keys_when_asked_to()
    {
        await using var daemons = await TestDaemons.StartAsync(1);
        using var channel = daemons[0].Connect();
        var admin = new Proto.AdminService.AdminServiceClient(channel);
        await File.WriteAllTextAsync(daemons[0].File, (await File.ReadAllTextAsync(daemons[0].File)).Replace("timing: lan", "timing: fast", StringComparison.Ordinal));
        await TestDaemon.WriteKeysAsync(KeyFileOf(daemons[0]), $"1 accepted {TestDaemon.Secret("k")}", $"2 active {TestDaemon.Secret("other")}");

        var shown = await admin.ReloadAsync(new Proto.ReloadRequest());
        var applied = await admin.ReloadAsync(new Proto.ReloadRequest { Apply = true });
        var after = await admin.ReloadAsync(new Proto.ReloadRequest());

        Assert.Equal((false, true), (shown.Applied, applied.Applied));
        Assert.Contains(new Proto.ConfigurationDifference { What = "timing.token", Running = "1s", File = "250ms" }, shown.Differences);
        Assert.Contains(new Proto.ConfigurationDifference { What = "keys", Running = "1 active", File = "1 accepted, 2 active" }, shown.Differences);
        Assert.DoesNotContain(after.Differences, difference => difference.What == "keys");
        Assert.DoesNotContain(shown.Differences, difference => difference.NeedsRestart);
    }

    [Fact]
    public async Task A_reload_takes_up_power_devices_without_a_restart()
    {
        await using var daemons = await TestDaemons.StartAsync(1);
        using var channel = daemons[0].Connect();
        var admin = new Proto.AdminService.AdminServiceClient(channel);
        var text = await File.ReadAllTextAsync(daemons[0].File);
        await File.WriteAllTextAsync(daemons[0].File, text.Replace("id: 1,", "id: 1, fence: { agent: fence_ipmilan, ip: 10.0.9.1 },", StringComparison.Ordinal) + "fencing: { for_locks: true }\n");

        var shown = await admin.ReloadAsync(new Proto.ReloadRequest());
        await admin.ReloadAsync(new Proto.ReloadRequest { Apply = true });
        var after = await admin.ReloadAsync(new Proto.ReloadRequest());

        Assert.Equal(["fencing.for_locks", "nodes.n1.fence"], shown.Differences.Where(static each => !each.NeedsRestart).Select(static each => each.What).Order(StringComparer.Ordinal));
        Assert.Equal(shown.Differences.Count - 2, after.Differences.Count);
        Assert.DoesNotContain(after.Differences, static each => each.What.Contains("fenc", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_node_that_runs_keeps_its_number()
    {
        await using var daemons = await TestDaemons.StartAsync(2);
        using var channel = daemons[0].Connect();
        await File.WriteAllTextAsync(daemons[0].File, (await File.ReadAllTextAsync(daemons[0].File)).Replace("id: 2", "id: 7", StringComparison.Ordinal));

        var answer = await new Proto.AdminService.AdminServiceClient(channel).ReloadAsync(new Proto.ReloadRequest { Apply = true, Everywhere = true });

        Assert.Contains("nodes.n2.id is 7, but n2 is running with id 2", Assert.Single(answer.Mistakes).Message, StringComparison.Ordinal);
        Assert.False(answer.Applied);
    }

    [Fact]
    public async Task A_key_with_which_others_seal_has_to_stay()
    {
        await using var daemons = await TestDaemons.StartAsync(2);
        using var channel = daemons[0].Connect();
        var admin = new Proto.AdminService.AdminServiceClient(channel);

        await TestDaemon.WriteKeysAsync(KeyFileOf(daemons[0]), $"2 active {TestDaemon.Secret("other")}");
        var refused = await admin.ReloadAsync(new Proto.ReloadRequest { Apply = true });
        await TestDaemon.WriteKeysAsync(KeyFileOf(daemons[0]), $"1 active {TestDaemon.Secret("k")}", $"2 accepted {TestDaemon.Secret("other")}");
        var taken = await admin.ReloadAsync(new Proto.ReloadRequest { Apply = true });

        Assert.Contains("does not contain key 1, which is still in use by n2", Assert.Single(refused.Mistakes).Message, StringComparison.Ordinal);
        Assert.Equal((false, true), (refused.Applied, taken.Applied));
        Assert.Equal(2, daemons[0].Reload.Keys.Count);
    }

    private static string KeyFileOf(TestDaemon daemon) => Path.Combine(Path.GetDirectoryName(daemon.File)!, "k");   // the path includes a directory

    private static async Task UntilAsync(TestDaemons daemons, Func<Quorum.QuorumState, bool> condition)
    {
        foreach (var daemon in daemons.All) await daemon.Verdicts.UntilAsync(() => daemon.Verdicts.Current is { } verdict && condition(verdict.State), TestDaemons.Limit);
    }
}
