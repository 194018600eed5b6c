using Membership.Daemon.Configuration;
using Membership.Daemon.Ring;
using Membership.Quorum;
using Membership.V1;
using static Membership.Daemon.Tests.Witness.WitnessedNode;

namespace Membership.Daemon.Tests.Witness;

/// <summary>Tests how a running node reacts when a configuration change alters, replaces or removes its witness.</summary>
public sealed class WitnessFollowerTests
{
    [Fact]
    public async Task Other_settings_begin_a_new_session_and_the_votes_are_not_given_up_in_between()
    {
        await using var node = new WitnessedNode();
        await using var witness = await node.StartWitnessAsync();
        node.Start(node.Configuration(witness));
        var first = await witness.NextAsync(request => request.Hello is not null);
        await UntilAsync(() => node.Granted.LastOrDefault());

        node.Follower.Follow(node.Configuration(witness, timeout: 3));
        var next = await witness.NextAsync(request => request.Hello is not null || request.Release is not null);
        await witness.NextAsync(request => request.Report is not null);

        Assert.Equal((2000u, 3000u), (first.Hello.LeaseMs, next.Hello?.LeaseMs));
        Assert.NotEqual(first.Hello.ConfigDigest, next.Hello?.ConfigDigest);
        Assert.DoesNotContain(false, node.Granted.SkipWhile(granted => !granted));
    }

    /// <summary>Covers the case in which the loop that should renew or expire the grant hangs.</summary>
    [Fact]
    public async Task Votes_that_nobody_renews_end_in_time_on_the_ring_thread()
    {
        await using var node = new WitnessedNode();
        var witness = await node.StartWitnessAsync();
        var configuration = node.Configuration(witness);
        await witness.DisposeAsync();   // the follower cannot connect, so it reports nothing to the ring thread
        node.Start(configuration);
        await UntilAsync(() => node.Feed.Latest is not null);
        var answer = new Membership.Quorum.WitnessResponse(node.Feed.Latest!.View.Id.Ring, true, 1, "chosen");
        var renewed = BootClock.Now + TimeSpan.FromMilliseconds(600);
        await node.Host.ReportWitnessResponseAsync(answer, BootClock.Now + TimeSpan.FromMilliseconds(200), CancellationToken.None);
        await node.Host.ReportWitnessResponseAsync(answer, renewed, CancellationToken.None);
        await UntilAsync(() => node.Granted.LastOrDefault());

        await UntilAsync(() => !node.Granted.LastOrDefault());

        Assert.True(BootClock.Now >= renewed, "the grant expired before the renewed expiry time");
    }

    [Fact]
    public async Task A_witness_that_moved_is_followed_and_one_that_went_or_for_which_certificates_are_missing_is_left()
    {
        await using var node = new WitnessedNode();
        await using var old = await node.StartWitnessAsync();
        await using var other = await node.StartWitnessAsync();
        node.Start(node.Configuration(old));
        await UntilAsync(() => node.Granted.LastOrDefault());

        node.Follower.Follow(node.Configuration(other));
        Assert.NotNull(await old.NextAsync(request => request.Release is not null));
        await other.NextAsync(request => request.Report is not null);
        await UntilAsync(() => node.Follower.GetState() is { Granted: true } state && state.Address.EndsWith($"{other.Port}", StringComparison.Ordinal));
        Assert.Contains(false, node.Granted.SkipWhile(granted => !granted)); // the old witness's grant was not carried over to the new witness

        node.Follower.Follow(WithoutClient(node.Configuration(other)));
        await other.NextAsync(request => request.Release is not null);
        Assert.Contains("has no witness certificates", node.Follower.GetState()?.Reason, StringComparison.Ordinal);

        node.Follower.Follow(node.Configuration(null));
        Assert.Null(node.Follower.GetState());
    }

    [Fact]
    public async Task Terms_on_the_disk_are_reported_at_once_and_an_operators_override_goes_beyond_those_of_the_witness()
    {
        await using var node = new WitnessedNode();
        await using var witness = await node.StartWitnessAsync();
        (witness.Verdict, witness.Terms) = (WitnessVerdict.Refused, 7);
        node.Start(node.Configuration(witness));
        await witness.NextAsync(request => request.Report is not null);

        node.Feed.QuorumPersisted(QuorumRecord.Empty with { Pending = [VotingConfiguration.Initial with { Number = 5 }] });
        await witness.NextAsync(request => request.Report is { Terms: 5 });
        await witness.NextAsync(request => request.Report is not null); // the previous report was answered, and the ring thread has the response
        await node.Host.InvokeAsync(loop => loop.Node.ChangeQuorum(loop.Now, new QuorumChange.SetExpected(2), 1, loop), CancellationToken.None);

        await UntilAsync(() => node.Record?.Voting.Number == 8);
    }

    /// <summary>Returns a configuration in which the cluster has a witness, but this node's file has no client certificate for it.</summary>
    private static ClusterConfiguration WithoutClient(ClusterConfiguration configuration) =>
        configuration with { Quorum = configuration.Quorum with { Witness = configuration.Quorum.Witness! with { HasClientCertificate = false } } };   // callers pass only configurations that have a witness
}
