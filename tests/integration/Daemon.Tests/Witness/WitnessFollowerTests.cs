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
    public async Task Changed_witness_settings_start_a_new_session_without_losing_the_votes()
    {
        await using var node = new WitnessedNode();
        await using var witness = await node.StartWitnessAsync();
        node.Start(node.Configuration(witness));
        var first = await witness.NextAsync(request => request.Hello is not null);
        await WaitUntilAsync(() => node.Granted.LastOrDefault());

        node.Follower.Follow(node.Configuration(witness, timeout: 3));
        var next = await witness.NextAsync(request => request.Hello is not null || request.Release is not null);
        await witness.NextAsync(request => request.Report is not null);

        Assert.Equal((2000u, 3000u), (first.Hello.LeaseMs, next.Hello?.LeaseMs));
        Assert.NotEqual(first.Hello.ConfigDigest, next.Hello?.ConfigDigest);
        Assert.DoesNotContain(false, node.Granted.SkipWhile(granted => !granted));
    }

    /// <summary>Covers the case in which the loop that should renew or expire the grant hangs.</summary>
    [Fact]
    public async Task Ring_thread_expires_a_grant_that_is_not_renewed()
    {
        await using var node = new WitnessedNode();
        var witness = await node.StartWitnessAsync();
        var configuration = node.Configuration(witness);
        await witness.DisposeAsync();   // the follower cannot connect, so it reports nothing to the ring thread
        node.Start(configuration);
        await WaitUntilAsync(() => node.Feed.Latest is not null);
        var response = new Membership.Quorum.WitnessResponse(node.Feed.Latest!.View.Id.Ring, true, 1, "chosen");
        var renewed = BootClock.Now + TimeSpan.FromMilliseconds(600);
        await node.Host.ReportWitnessResponseAsync(response, BootClock.Now + TimeSpan.FromMilliseconds(200), CancellationToken.None);
        await node.Host.ReportWitnessResponseAsync(response, renewed, CancellationToken.None);
        await WaitUntilAsync(() => node.Granted.LastOrDefault());

        await WaitUntilAsync(() => !node.Granted.LastOrDefault());

        Assert.True(BootClock.Now >= renewed, "the grant expired before the renewed expiry time");
    }

    [Fact]
    public async Task Node_follows_a_moved_witness_and_disconnects_when_the_witness_or_certificates_are_removed()
    {
        await using var node = new WitnessedNode();
        await using var old = await node.StartWitnessAsync();
        await using var other = await node.StartWitnessAsync();
        node.Start(node.Configuration(old));
        await WaitUntilAsync(() => node.Granted.LastOrDefault());

        node.Follower.Follow(node.Configuration(other));
        Assert.NotNull(await old.NextAsync(request => request.Release is not null));
        await other.NextAsync(request => request.Report is not null);
        await WaitUntilAsync(() => node.Follower.GetState() is { Granted: true } state && state.Address.EndsWith($"{other.Port}", StringComparison.Ordinal));
        Assert.Contains(false, node.Granted.SkipWhile(granted => !granted)); // the old witness's grant was not carried over to the new witness

        node.Follower.Follow(WithoutClientCertificate(node.Configuration(other)));
        await other.NextAsync(request => request.Release is not null);
        Assert.Contains("has no witness certificates", node.Follower.GetState()?.Reason, StringComparison.Ordinal);

        node.Follower.Follow(node.Configuration(null));
        Assert.Null(node.Follower.GetState());
    }

    [Fact]
    public async Task Persisted_voting_number_is_reported_and_an_operator_override_exceeds_the_witness_number()
    {
        await using var node = new WitnessedNode();
        await using var witness = await node.StartWitnessAsync();
        (witness.Verdict, witness.VotingNumber) = (WitnessVerdict.Refused, 7);
        node.Start(node.Configuration(witness));
        await witness.NextAsync(request => request.Report is not null);

        node.Feed.QuorumPersisted(QuorumRecord.Empty with { Pending = [VotingConfiguration.Initial with { Number = 5 }] });
        await witness.NextAsync(request => request.Report is { Terms: 5 });
        await witness.NextAsync(request => request.Report is not null); // the previous report was answered, and the ring thread has the response
        await node.Host.InvokeAsync(loop => loop.Node.ChangeQuorum(loop.Now, new QuorumChange.SetExpected(2), 1, loop), CancellationToken.None);

        await WaitUntilAsync(() => node.Record?.Voting.Number == 8);
    }

    /// <summary>Returns a configuration in which the cluster has a witness, but this node's file has no client certificate for it.</summary>
    private static ClusterConfiguration WithoutClientCertificate(ClusterConfiguration configuration) =>
        configuration with { Quorum = configuration.Quorum with { Witness = configuration.Quorum.Witness! with { HasClientCertificate = false } } };   // callers pass only configurations that have a witness
}
