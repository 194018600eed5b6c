using Membership.Daemon.Infrastructure;
using Membership.Daemon.State;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Tests.State;

/// <summary>Tests that the persisted quorum record survives a restart and the loss of either copy, and is never guessed.</summary>
public sealed class QuorumRecordPersistenceTests
{
    private static readonly VotingConfiguration Voting = new(4, [new Voter(new NodeId(2), 3)], [new NodeId(5)], 6, [new NodeId(1)]);

    private static void Persist(TemporaryStateDirectory directory, uint quorumVersion, uint tablesVersion)
    {
        using var state = StateDirectory.Open(directory.Path, acceptNewIdentity: false);
        var (sink, record) = (new RecordingReservationSink(), Record(9));
        state.Persist(record with { Voting = record.Voting with { ProtocolVersion = quorumVersion } }, sink);
        state.Persist(new Replication.PersistedTableState(default, []) { ProtocolVersion = tablesVersion }, sink);
    }

    private static QuorumRecord Record(ulong epoch) =>
        new(epoch, [new NodeId(1), new NodeId(2)], Voting, [Voting with { Number = 5, Excluded = [] }], 7);

    private static void Persist(TemporaryStateDirectory temporary, params ulong[] epochs)
    {
        using var state = StateDirectory.Open(temporary.Path, acceptNewIdentity: false);
        var sink = new RecordingReservationSink();
        foreach (var epoch in epochs) state.Persist(Record(epoch), sink);
        state.Dispose();
        Assert.Null(sink.Failure);
        Assert.Equal(epochs[^1], sink.PersistedQuorumRecord!.Epoch);
    }

    [Fact]
    public void First_start_has_no_quorum_record_and_writes_none()
    {
        using var temporary = new TemporaryStateDirectory();
        using var state = StateDirectory.Open(temporary.Path, acceptNewIdentity: false);

        Assert.Null(state.QuorumRecord);
        Assert.False(File.Exists(temporary.GetFilePath("quorum.0")));
    }

    [Fact]
    public void Release_that_does_not_support_the_cluster_protocol_version_refuses_to_start()
    {
        using var temporary = new TemporaryStateDirectory();
        using (var state = StateDirectory.Open(temporary.Path, acceptNewIdentity: false))
        {
            var sink = new RecordingReservationSink();
            var record = Record(9);
            state.Persist(record with { Voting = record.Voting with { ProtocolVersion = ProtocolVersions.Newest + 1 } }, sink);
        }

        var refused = Assert.Throws<StateDirectoryException>(() => StateDirectory.Open(temporary.Path, acceptNewIdentity: false));

        Assert.Equal(ExitCode.BadStateDirectory, refused.ExitCode);
        Assert.Contains("reinstall the newer release", refused.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(6)]
    [InlineData(7)]
    public void Directory_of_each_supported_protocol_version_opens(uint version)
    {
        using var temporary = new TemporaryStateDirectory();
        Persist(temporary, version, version);

        using var state = StateDirectory.Open(temporary.Path, acceptNewIdentity: false);

        Assert.Equal((version, version), (state.QuorumRecord!.Voting.ProtocolVersion, state.Tables!.ProtocolVersion));
    }

    [Fact]
    public void Tables_of_a_newer_protocol_version_are_refused_even_if_the_quorum_record_is_older()
    {
        using var temporary = new TemporaryStateDirectory();
        Persist(temporary, ProtocolVersions.Newest, ProtocolVersions.Newest + 1);

        var refused = Assert.Throws<StateDirectoryException>(() => StateDirectory.Open(temporary.Path, acceptNewIdentity: false));

        Assert.Contains("reinstall the newer release", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Newest_quorum_record_is_loaded_at_the_next_start()
    {
        using var temporary = new TemporaryStateDirectory();
        Persist(temporary, 1, 2, 3);
        Persist(temporary, 9);

        using var state = StateDirectory.Open(temporary.Path, acceptNewIdentity: false);

        Assert.Equal(Record(9).Encode(), state.QuorumRecord!.Encode());
        Assert.Null(state.LoadWarning);
    }

    [Theory]
    [InlineData("quorum.0", false)]
    [InlineData("quorum.1", false)]
    [InlineData("quorum.0", true)]
    [InlineData("quorum.1", true)]
    public void Losing_either_quorum_file_keeps_the_record_and_causes_a_warning(string name, bool isDeleted)
    {
        using var temporary = new TemporaryStateDirectory();
        Persist(temporary, 2); // two writes are needed: a crash during the first write can also leave a single file
        Persist(temporary, 3);
        if (isDeleted) File.Delete(temporary.GetFilePath(name));
        else FlipBit(temporary.GetFilePath(name), 20);

        using var state = StateDirectory.Open(temporary.Path, acceptNewIdentity: false);

        Assert.Equal(3UL, state.QuorumRecord!.Epoch);
        Assert.Contains("quorum.", state.LoadWarning, StringComparison.Ordinal);
    }

    [Fact]
    public void Without_a_readable_quorum_file_startup_fails_until_a_new_identity_is_accepted()
    {
        using var temporary = new TemporaryStateDirectory();
        Persist(temporary, 3);
        FlipBit(temporary.GetFilePath("quorum.0"), 20);
        FlipBit(temporary.GetFilePath("quorum.1"), 60);

        var refused = Assert.Throws<StateDirectoryException>(() => StateDirectory.Open(temporary.Path, acceptNewIdentity: false));
        using var state = StateDirectory.Open(temporary.Path, acceptNewIdentity: true);

        Assert.Equal(ExitCode.BadStateDirectory, refused.ExitCode);
        Assert.Null(state.QuorumRecord);
        Assert.True(File.Exists(temporary.GetFilePath("quorum.0.unreadable")));
    }

    [Fact]
    public void Quorum_file_with_any_flipped_bit_is_rejected()
    {
        var bytes = StateDirectory.QuorumFileFormat.Encode(2, Record(3));
        Assert.True(StateDirectory.QuorumFileFormat.TryDecode(bytes, out _, out _));
        for (var bit = 0; bit < bytes.Length * 8; bit++)
        {
            bytes[bit / 8] ^= (byte)(1 << (bit % 8));
            Assert.False(StateDirectory.QuorumFileFormat.TryDecode(bytes, out _, out _));
            bytes[bit / 8] ^= (byte)(1 << (bit % 8));
        }
    }

    private static void FlipBit(string path, int offset)
    {
        var bytes = File.ReadAllBytes(path);
        bytes[offset] ^= 1;
        File.WriteAllBytes(path, bytes);
    }
}
