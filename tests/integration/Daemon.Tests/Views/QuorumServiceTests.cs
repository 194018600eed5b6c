using System.Diagnostics;
using Grpc.Core;
using Membership.Grpc.Errors;
using Membership.Namespaces;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Views;

/// <summary>Tests QuorumService over a real Unix socket.</summary>
public sealed class QuorumServiceTests
{
    [Fact]
    public async Task Quorum_state_names_the_missing_nodes_and_includes_the_matching_view()
    {
        await using var daemons = await InProcessCluster.StartAsync(3);
        using var channel = daemons[0].OpenChannel();
        var client = new Proto.QuorumService.QuorumServiceClient(channel);
        using var watch = client.WatchQuorum(new Proto.WatchQuorumRequest());
        var allPresent = await ReadUntilAsync(watch, quorum => quorum is { Quorate: true, Votes: 3 });

        await daemons[2].Host.DisposeAsync();
        var two = await ReadUntilAsync(watch, quorum => quorum is { Quorate: true, Votes: 2 });
        await daemons[1].Host.DisposeAsync();
        var one = await ReadUntilAsync(watch, quorum => !quorum.Quorate && quorum.View.Members.Count == 1 && !quorum.Synchronizing);
        var now = (await client.GetQuorumAsync(new Proto.GetQuorumRequest())).Quorum;

        Assert.Equal((2UL, 3UL, "majority"), (allPresent.VotesNeeded, allPresent.VotesExpected, allPresent.Mode));
        Assert.Contains("node n3 is missing", two.Reason, StringComparison.Ordinal);
        Assert.Contains("nodes n2 and n3 are missing", one.Reason, StringComparison.Ordinal);
        Assert.Equal([(1U, "n1", true), (2U, "n2", false), (3U, "n3", false)], one.Members.Select(m => (m.Node, m.Name, m.Present)));
        Assert.Equal([1U], one.View.Members.Select(m => m.Node));
        Assert.Equal(one, now);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Lease_times_are_refreshed_in_each_response_and_are_zero_without_quorum()
    {
        await using var daemons = await InProcessCluster.StartAsync(2);
        using var channel = daemons[0].OpenChannel();
        var client = new Proto.QuorumService.QuorumServiceClient(channel);
        using var watch = client.WatchQuorum(new Proto.WatchQuorumRequest());
        // A cluster's first view starts with the oldest protocol version.
        var record = await ReadUntilAsync(watch, quorum => quorum is { Quorate: true, Votes: 2, Rules: > 0 });

        var first = (await client.GetQuorumAsync(new Proto.GetQuorumRequest())).Quorum;
        var last = first;
        await Eventually.HoldsAsync("an exclusive and renewed lease", async () =>
        {
            last = (await client.GetQuorumAsync(new Proto.GetQuorumRequest())).Quorum;
            return last.ExclusiveInMs == 0 && last.QuorateUntilNs > first.QuorateUntilNs;
        });
        var now = Stopwatch.GetTimestamp();
        await daemons[1].Host.DisposeAsync();
        var alone = await ReadUntilAsync(watch, quorum => !quorum.Quorate && !quorum.Synchronizing);

        Assert.Equal(record.ExclusiveFromNs, last.ExclusiveFromNs);
        Assert.True(record.ExclusiveFromNs > record.TNs);
        Assert.InRange(now, last.ExclusiveFromNs, last.QuorateUntilNs);
        Assert.InRange(last.QuorateForMs, 1, (last.QuorateUntilNs - record.TNs) / 1_000_000);
        Assert.Equal(record.Revision, last.Revision);
        Assert.Equal((0, 0, 0, 0), (alone.QuorateUntilNs, alone.ExclusiveFromNs, alone.QuorateForMs, alone.ExclusiveInMs));
    }

    [Fact]
    public async Task Quorum_states_arrive_without_gaps_or_duplicates_and_a_watch_can_resume()
    {
        await using var daemons = await InProcessCluster.StartAsync(2);
        using var channel = daemons[0].OpenChannel();
        var client = new Proto.QuorumService.QuorumServiceClient(channel);
        using var watch = client.WatchQuorum(new Proto.WatchQuorumRequest());
        var responses = new List<Proto.WatchQuorumResponse>();
        while (responses.LastOrDefault()?.Quorum is not { Quorate: true, Votes: 2 }) responses.Add(await NextAsync(watch));
        await daemons[1].Host.DisposeAsync();
        while (responses[^1].Quorum is not { Quorate: false, View.Members.Count: 1, Synchronizing: false })
            responses.Add(await NextAsync(watch));
        var revisions = responses.Where(r => r.Quorum is not null).Select(r => r.Quorum.Revision).ToList();

        using var resumed = client.WatchQuorum(new Proto.WatchQuorumRequest { AfterRevision = revisions[0], Boot = responses[0].Boot });
        var again = new List<ulong>();
        while (again.Count < revisions.Count - 1) again.Add((await NextAsync(resumed)).Quorum.Revision);
        using var latest = client.WatchQuorum(new Proto.WatchQuorumRequest { AfterRevision = revisions[^1], Boot = responses[0].Boot });
        var nothingNew = await NextAsync(latest);
        using var other = client.WatchQuorum(new Proto.WatchQuorumRequest { AfterRevision = 999, Boot = "0123456789abcdef" });
        var afterRestart = await NextAsync(other);

        Assert.Equal(16, responses[0].Boot.Length);
        Assert.Equal(Enumerable.Range(0, revisions.Count).Select(i => revisions[0] + (ulong)i), revisions);
        Assert.Equal(revisions.Skip(1), again);
        Assert.Equal((null, responses[0].Boot), (nothingNew.Quorum, nothingNew.Boot));
        Assert.Equal(revisions[^1], afterRestart.Quorum.Revision);
    }

    [Fact]
    public async Task Future_revision_fails_as_out_of_range_and_reports_the_last_revision()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        using var channel = daemons[0].OpenChannel();
        using var watch = new Proto.QuorumService.QuorumServiceClient(channel)
            .WatchQuorum(new Proto.WatchQuorumRequest { AfterRevision = 999 });

        var refused = await Assert.ThrowsAsync<RpcException>(() => NextAsync(watch));

        Assert.Equal((StatusCode.OutOfRange, "REVISION_AHEAD"), (refused.StatusCode, RichError.From(refused)?.Reason));
        Assert.True(ulong.TryParse(RichError.From(refused)?.Metadata["last_revision"], out var last) && last < 999);
    }

    private static async Task<Proto.WatchQuorumResponse> NextAsync(AsyncServerStreamingCall<Proto.WatchQuorumResponse> watch)
    {
        Assert.True(
            await watch.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(InProcessCluster.WaitTimeout), "the stream ended");
        return watch.ResponseStream.Current;
    }

    private static async Task<Proto.Quorum> ReadUntilAsync(
        AsyncServerStreamingCall<Proto.WatchQuorumResponse> watch, Func<Proto.Quorum, bool> condition)
    {
        while (true)
        {
            if ((await NextAsync(watch)).Quorum is { } quorum && condition(quorum)) return quorum;
        }
    }
}
