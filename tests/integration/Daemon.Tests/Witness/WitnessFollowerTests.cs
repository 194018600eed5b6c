using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.Namespaces;
using Membership.Quorum;
using Membership.V1;

namespace Membership.Daemon.Tests.Witness;

/// <summary>Tests how a running node reacts when a configuration change alters, replaces or removes its witness.</summary>
[Trait("Depth", "daemons")]
public sealed class WitnessFollowerTests
{
    [Fact]
    public async Task Changed_witness_settings_start_a_new_session_without_losing_the_votes()
    {
        await using var node = new WitnessClientTestNode();
        await using var witness = await node.StartWitnessAsync();
        node.Start(node.CreateConfiguration(witness));
        var first = await witness.NextMatchingRequestAsync(request => request.Hello is not null);
        await Eventually.HoldsAsync("a grant", () => node.GrantHistory.LastOrDefault());

        node.Follower.ApplyConfiguration(node.CreateConfiguration(witness, timeout: 28));
        var next = await witness.NextMatchingRequestAsync(request => request.Hello is not null || request.Release is not null);
        await witness.NextMatchingRequestAsync(request => request.Report is not null);

        Assert.Equal((27_000u, 28_000u), (first.Hello.LeaseMs, next.Hello?.LeaseMs));
        Assert.NotEqual(first.Hello.ConfigDigest, next.Hello?.ConfigDigest);
        Assert.DoesNotContain(false, node.GrantHistory.SkipWhile(granted => !granted));
    }

    [Fact]
    public async Task Older_witness_is_refused_until_it_is_upgraded()
    {
        await using var node = new WitnessClientTestNode();
        await using var witness = await node.StartWitnessAsync();
        witness.Version = "";
        node.Start(node.CreateConfiguration(witness));

        Assert.True((await witness.NextMatchingRequestAsync(request => request.Hello is not null)).Hello.SaysTerms);
        await Eventually.HoldsAsync("the refusal", () => node.Follower.GetState() is { Outdated: true, Connected: false, Granted: false });
        await witness.NextMatchingRequestAsync(request => request.Hello is not null);
        Assert.Contains("upgrade it", node.Follower.GetState()?.Reason, StringComparison.Ordinal);
        Assert.DoesNotContain(true, node.GrantHistory);

        witness.Version = "0.3.0";
        await Eventually.HoldsAsync("a grant", () => node.GrantHistory.LastOrDefault());
        Assert.True(node.Follower.GetState() is { Outdated: false, Version: "0.3.0" });
    }

    /// <summary>Covers the case in which the loop that should renew or expire the grant hangs.</summary>
    [Fact]
    public async Task Ring_thread_expires_a_grant_that_is_not_renewed()
    {
        await using var node = new WitnessClientTestNode();
        var witness = await node.StartWitnessAsync();
        var configuration = node.CreateConfiguration(witness);
        await witness.DisposeAsync();   // the follower cannot connect, so it reports nothing to the ring thread
        node.Start(configuration);
        await Eventually.HoldsAsync("a view", () => node.Feed.LatestObservation is not null);
        var response = new Membership.Quorum.WitnessResponse(node.Feed.LatestObservation!.View.Id.Ring, true, 1, "chosen");
        var renewed = SuspendAwareClock.Now + TimeSpan.FromMilliseconds(600);
        await node.Host.ReportWitnessResponseAsync(
            response, SuspendAwareClock.Now + TimeSpan.FromMilliseconds(200), CancellationToken.None);
        await node.Host.ReportWitnessResponseAsync(response, renewed, CancellationToken.None);
        await Eventually.HoldsAsync("a grant", () => node.GrantHistory.Contains(true));

        await Eventually.HoldsAsync("the expiry of the grant", () => !node.GrantHistory.LastOrDefault());

        Assert.True(SuspendAwareClock.Now >= renewed, "the grant expired before the renewed expiry time");
    }

    [Fact]
    public async Task Node_follows_a_moved_witness_and_disconnects_when_the_witness_or_certificates_are_removed()
    {
        await using var node = new WitnessClientTestNode();
        await using var old = await node.StartWitnessAsync();
        await using var other = await node.StartWitnessAsync();
        node.Start(node.CreateConfiguration(old));
        await Eventually.HoldsAsync("a grant", () => node.GrantHistory.LastOrDefault());

        node.Follower.ApplyConfiguration(node.CreateConfiguration(other));
        Assert.NotNull(await old.NextMatchingRequestAsync(request => request.Release is not null));
        await other.NextMatchingRequestAsync(request => request.Report is not null);
        await Eventually.HoldsAsync(
            "a grant from the other witness",
            () => node.Follower.GetState() is { Granted: true } state && state.Address.EndsWith($"{other.Port}", StringComparison.Ordinal));
        // The old witness's grant was not carried over to the new witness.
        Assert.Contains(false, node.GrantHistory.SkipWhile(granted => !granted));

        node.Follower.ApplyConfiguration(WithoutClientCertificate(node.CreateConfiguration(other)));
        await other.NextMatchingRequestAsync(request => request.Release is not null);
        Assert.Contains("has no witness certificates", node.Follower.GetState()?.Reason, StringComparison.Ordinal);

        node.Follower.ApplyConfiguration(node.CreateConfiguration(null));
        Assert.Null(node.Follower.GetState());
    }

    [Fact]
    public async Task Persisted_voting_number_is_reported_and_an_operator_override_exceeds_the_witness_number()
    {
        await using var node = new WitnessClientTestNode();
        await using var witness = await node.StartWitnessAsync();
        (witness.Verdict, witness.VotingNumber) = (WitnessVerdict.Refused, 7);
        node.Start(node.CreateConfiguration(witness));
        await witness.NextMatchingRequestAsync(request => request.Report is not null);

        node.Feed.QuorumPersisted(QuorumRecord.Empty with { Pending = [VotingConfiguration.Initial with { Number = 5 }] });
        await witness.NextMatchingRequestAsync(request => request.Report is { Terms: 5 });
        // The previous report was answered, and the ring thread has the response.
        await witness.NextMatchingRequestAsync(request => request.Report is not null);
        await node.Host.InvokeAsync(
            loop => loop.Node.ChangeQuorum(loop.Now, new QuorumChange.SetExpectedVotes(2), 1, loop), CancellationToken.None);

        await Eventually.HoldsAsync("the persisted voting number 8", () => node.LastQuorumRecord?.Voting.Number == 8);
    }

    /// <summary>
    /// Returns a configuration in which the cluster has a witness, but this node's file has no client certificate for it.
    /// </summary>
    private static ClusterConfiguration WithoutClientCertificate(ClusterConfiguration configuration) =>
        // Callers pass only configurations that have a witness.
        configuration with
        {
            Quorum = configuration.Quorum with { Witness = configuration.Quorum.Witness! with { HasClientCertificate = false } },
        };
}
