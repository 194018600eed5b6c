using Membership.Grpc.Unix;
using Membership.V1;
using Xunit;

namespace Membership.Packages.Tests;

/// <summary>Tests that a state directory in format 1, from commit 6c4d0cd, still opens (see Data/README.md).</summary>
[Trait("Depth", "daemons")]
public sealed class EarlierReleaseTests(OldStateDirectoryFixture daemon) : IClassFixture<OldStateDirectoryFixture>
{
    [Fact]
    public async Task Old_state_directory_keeps_its_ring_sequence_and_quorum_record()
    {
        using var channel = UnixChannel.Open(daemon.Socket);

        var quorum = (await new QuorumService.QuorumServiceClient(channel).GetQuorumAsync(new GetQuorumRequest())).Quorum;

        Assert.InRange(quorum.View.Number, OldStateDirectoryFixture.LastReservedRingSequence + 1, ulong.MaxValue);
        Assert.Equal((OldStateDirectoryFixture.Votes, OldStateDirectoryFixture.Votes), (quorum.Votes, quorum.VotesExpected));
        Assert.InRange(quorum.Epoch, OldStateDirectoryFixture.Epoch, ulong.MaxValue);
    }
}
