using Grpc.Core;
using Membership.Daemon.Configuration;
using Membership.Grpc.Errors;
using Membership.Namespaces;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests;

/// <summary>Tests AdminService over a real Unix socket.</summary>
public sealed class AdminServiceTests
{
    [Fact]
    public async Task Setting_a_nodes_votes_updates_votes_and_expected_votes_on_all_members()
    {
        await using var daemons = await InProcessCluster.StartAsync(3);
        using var channel = daemons[0].OpenChannel();
        var admin = new Proto.AdminService.AdminServiceClient(channel);
        await WaitForQuorumStateAsync(daemons, state => state is { IsQuorate: true, Votes: 3 });

        var response = await admin.SetVotesAsync(
            new Proto.SetVotesRequest { Node = 3, Votes = 5 }, deadline: DateTime.UtcNow.AddSeconds(20));

        Assert.Equal(7UL, response.VotesExpected);
        await WaitForQuorumStateAsync(daemons, state => state is { Votes: 7, Needed: 4, Expected: 7 });
    }

    [Fact]
    public async Task Invalid_vote_change_is_rejected_with_a_reason_and_changes_nothing()
    {
        await using var daemons = await InProcessCluster.StartAsync(3);
        using var channel = daemons[1].OpenChannel();
        var admin = new Proto.AdminService.AdminServiceClient(channel);
        await WaitForQuorumStateAsync(daemons, state => state is { IsQuorate: true, Votes: 3 });

        var unknown = await Assert.ThrowsAsync<RpcException>(
            async () => await admin.SetVotesAsync(new Proto.SetVotesRequest { Node = 9, Votes = 1 }));
        var zeroVotes = await Assert.ThrowsAsync<RpcException>(
            async () => await admin.SetExpectedVotesAsync(new Proto.SetExpectedVotesRequest()));
        var tooFew = await Assert.ThrowsAsync<RpcException>(
            async () => await admin.SetExpectedVotesAsync(new Proto.SetExpectedVotesRequest { Votes = 2 }));
        var tooMany = await Assert.ThrowsAsync<RpcException>(
            async () => await admin.SetExpectedVotesAsync(new Proto.SetExpectedVotesRequest { Votes = 30 }));

        Assert.Equal((StatusCode.NotFound, "NODE_NOT_FOUND"), (unknown.StatusCode, RichError.From(unknown)?.Reason));
        Assert.Equal((StatusCode.InvalidArgument, "EXPECTED_VOTES"), (zeroVotes.StatusCode, RichError.From(zeroVotes)?.Reason));
        Assert.Equal((StatusCode.FailedPrecondition, "QUORUM_CHANGE_REFUSED"), (tooFew.StatusCode, RichError.From(tooFew)?.Reason));
        Assert.Equal((StatusCode.FailedPrecondition, "QUORUM_CHANGE_REFUSED"), (tooMany.StatusCode, RichError.From(tooMany)?.Reason));
        Assert.Contains("would lose quorum", tooMany.Status.Detail, StringComparison.Ordinal);
        Assert.All(daemons.Nodes, daemon =>
            Assert.Equal((3UL, 3UL), (daemon.QuorumStates.Current!.State.Votes, daemon.QuorumStates.Current.State.Expected)));
    }

    [Fact]
    public async Task Cancelling_wait_for_all_makes_every_member_quorate()
    {
        await using var daemons = await InProcessCluster.StartAsync(2, quorum: "{ mode: majority, wait_for_all: true }", absent: 1);
        using var channel = daemons[1].OpenChannel();
        await WaitForQuorumStateAsync(daemons, state =>
            state is { IsQuorate: false, IsSynchronizing: false } && state.Members.Count(member => member.IsPresent) == 2);
        var before = daemons[0].QuorumStates.Current!.State.Reason;   // not null: the wait above saw a quorum state

        await new Proto.AdminService.AdminServiceClient(channel)
            .CancelWaitForAllAsync(new Proto.CancelWaitForAllRequest(), deadline: DateTime.UtcNow.AddSeconds(20));

        await WaitForQuorumStateAsync(daemons, state => state is { IsQuorate: true, Votes: 2, Needed: 2 });
        Assert.Contains("no saved cluster state", before, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Change_requested_from_a_node_that_has_left_fails_with_Unavailable()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        using var channel = daemons[0].OpenChannel();
        await daemons[0].LeaveAsync();

        var refused = await Assert.ThrowsAsync<RpcException>(async () =>
            await new Proto.AdminService.AdminServiceClient(channel).CancelWaitForAllAsync(new Proto.CancelWaitForAllRequest()));

        Assert.Equal((StatusCode.Unavailable, "DAEMON_STOPPED"), (refused.StatusCode, RichError.From(refused)?.Reason));
    }

    [Fact]
    public async Task Leave_request_returns_without_waiting_for_the_node_to_leave()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        using var channel = daemons[0].OpenChannel();

        await new Proto.AdminService.AdminServiceClient(channel).LeaveAsync(new Proto.LeaveRequest());

        await daemons[0].LeaveRequested.Task.WaitAsync(InProcessCluster.WaitTimeout);
    }

    [Fact]
    public async Task Reload_reports_errors_with_line_and_column_and_applies_nothing()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        using var channel = daemons[0].OpenChannel();
        await File.AppendAllTextAsync(daemons[0].ConfigurationPath, "timming: fast\n");
        await InProcessDaemon.WriteKeysAsync(
            GetKeyFilePath(daemons[0]), $"1 accepted {InProcessDaemon.DeriveKeySecret("k")}",
            $"2 active {InProcessDaemon.DeriveKeySecret("other")}");

        var response = await new Proto.AdminService.AdminServiceClient(channel).ReloadAsync(new Proto.ReloadRequest { Apply = true });

        var error = Assert.Single(response.Mistakes);
        Assert.Equal((6U, 1U, false), (error.Line, error.Column, response.Applied));
        Assert.Contains("timing", error.Message, StringComparison.Ordinal);
        Assert.Equal(1, Assert.Single(daemons[0].Reload.Keys).Id);
    }

    [Fact]
    public async Task Reload_by_signal_loads_valid_keys_even_if_the_configuration_has_an_error()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        await File.AppendAllTextAsync(daemons[0].ConfigurationPath, "timming: fast\n");
        await InProcessDaemon.WriteKeysAsync(
            GetKeyFilePath(daemons[0]), $"1 accepted {InProcessDaemon.DeriveKeySecret("k")}",
            $"2 active {InProcessDaemon.DeriveKeySecret("other")}");
        using var cancellation = new CancellationTokenSource();
        var signals = new ConfigurationSignals();

        await File.WriteAllTextAsync(daemons[0].Socket + "x", "");
        var running = new ReloadLoop(signals, daemons[0].Driver, daemons[0].Reload, daemons[0].Log).RunAsync(cancellation.Token);
        signals.RequestReload();
        await daemons[0].Log.WaitForFirstLineAsync(6065).WaitAsync(InProcessCluster.WaitTimeout);
        var configurationState = await daemons[0].Host.QueryAsync(ring => ring.Node.Configuration, cancellation.Token);
        await cancellation.CancelAsync();
        await running;

        Assert.Equal(2, daemons[0].Reload.Keys.Single(key => key.Active).Id);
        Assert.Contains("timing", Assert.Single(configurationState.Files).Problem, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Reload_lists_differences_and_loads_new_keys_only_with_apply()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        using var channel = daemons[0].OpenChannel();
        var admin = new Proto.AdminService.AdminServiceClient(channel);
        await File.WriteAllTextAsync(
            daemons[0].ConfigurationPath,
            (await File.ReadAllTextAsync(daemons[0].ConfigurationPath)).Replace("timing: wan", "timing: fast", StringComparison.Ordinal));
        await InProcessDaemon.WriteKeysAsync(
            GetKeyFilePath(daemons[0]), $"1 accepted {InProcessDaemon.DeriveKeySecret("k")}",
            $"2 active {InProcessDaemon.DeriveKeySecret("other")}");

        var preview = await admin.ReloadAsync(new Proto.ReloadRequest());
        var applied = await admin.ReloadAsync(new Proto.ReloadRequest { Apply = true });
        var after = await admin.ReloadAsync(new Proto.ReloadRequest());

        Assert.Equal((false, true), (preview.Applied, applied.Applied));
        Assert.Contains(new Proto.ConfigurationDifference { What = "timing.token", Running = "5s", File = "250ms" }, preview.Differences);
        Assert.Contains(
            new Proto.ConfigurationDifference { What = "keys", Running = "1 active", File = "1 accepted, 2 active" }, preview.Differences);
        Assert.DoesNotContain(after.Differences, difference => difference.What == "keys");
        Assert.DoesNotContain(preview.Differences, difference => difference.NeedsRestart);
    }

    [Fact]
    public async Task Reload_applies_fence_devices_without_a_restart()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        using var channel = daemons[0].OpenChannel();
        var admin = new Proto.AdminService.AdminServiceClient(channel);
        var text = await File.ReadAllTextAsync(daemons[0].ConfigurationPath);
        await File.WriteAllTextAsync(
            daemons[0].ConfigurationPath,
            text.Replace("id: 1,", "id: 1, fence: { agent: fence_ipmilan, ip: 10.0.9.1 },", StringComparison.Ordinal)
            + "fencing: { for_locks: true }\n");

        var preview = await admin.ReloadAsync(new Proto.ReloadRequest());
        await admin.ReloadAsync(new Proto.ReloadRequest { Apply = true });
        var after = await admin.ReloadAsync(new Proto.ReloadRequest());

        Assert.Equal(
            ["fencing.for_locks", "nodes.n1.fence"],
            preview.Differences.Where(static each => !each.NeedsRestart).Select(static each => each.What).Order(StringComparer.Ordinal));
        Assert.Equal(preview.Differences.Count - 2, after.Differences.Count);
        Assert.DoesNotContain(after.Differences, static each => each.What.Contains("fenc", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Reload_rejects_a_new_id_for_a_running_node()
    {
        await using var daemons = await InProcessCluster.StartAsync(2);
        using var channel = daemons[0].OpenChannel();
        await File.WriteAllTextAsync(
            daemons[0].ConfigurationPath,
            (await File.ReadAllTextAsync(daemons[0].ConfigurationPath)).Replace("id: 2", "id: 7", StringComparison.Ordinal));

        var response = await new Proto.AdminService.AdminServiceClient(channel)
            .ReloadAsync(new Proto.ReloadRequest { Apply = true, Everywhere = true });

        Assert.Contains(
            "nodes.n2.id is 7, but n2 is running with id 2", Assert.Single(response.Mistakes).Message, StringComparison.Ordinal);
        Assert.False(response.Applied);
    }

    [Fact]
    public async Task Reload_rejects_removing_a_key_that_other_nodes_still_use()
    {
        await using var daemons = await InProcessCluster.StartAsync(2);
        using var channel = daemons[0].OpenChannel();
        var admin = new Proto.AdminService.AdminServiceClient(channel);

        await InProcessDaemon.WriteKeysAsync(GetKeyFilePath(daemons[0]), $"2 active {InProcessDaemon.DeriveKeySecret("other")}");
        var refused = await admin.ReloadAsync(new Proto.ReloadRequest { Apply = true });
        await InProcessDaemon.WriteKeysAsync(
            GetKeyFilePath(daemons[0]), $"1 active {InProcessDaemon.DeriveKeySecret("k")}",
            $"2 accepted {InProcessDaemon.DeriveKeySecret("other")}");
        var accepted = await admin.ReloadAsync(new Proto.ReloadRequest { Apply = true });

        Assert.Contains(
            "does not contain key 1, which is still in use by n2", Assert.Single(refused.Mistakes).Message, StringComparison.Ordinal);
        Assert.Equal((false, true), (refused.Applied, accepted.Applied));
        Assert.Equal(2, daemons[0].Reload.Keys.Count);
    }

    // The path includes a directory.
    private static string GetKeyFilePath(InProcessDaemon daemon) => Path.Combine(Path.GetDirectoryName(daemon.ConfigurationPath)!, "k");

    private static async Task WaitForQuorumStateAsync(InProcessCluster daemons, Func<Quorum.QuorumState, bool> condition)
    {
        foreach (var daemon in daemons.Nodes)
            await Eventually.HoldsAsync(
                $"the expected quorum state on n{daemon.Id}", () => daemon.QuorumStates.Current is { } quorum && condition(quorum.State));
    }
}
