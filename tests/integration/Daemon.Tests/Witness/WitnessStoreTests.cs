using System.Security.Cryptography;
using Membership.Daemon.State;
using Membership.Daemon.Witness.Server;
using Membership.Links;
using Membership.Witness;
using static Membership.Daemon.Tests.Witness.WitnessTestReports;

namespace Membership.Daemon.Tests.Witness;

/// <summary>Tests which state the witness keeps across restarts, and how it handles corrupted state files.</summary>
public sealed class WitnessStoreTests : IDisposable
{
    private readonly string _path = Directory.CreateTempSubdirectory("witness-store.").FullName;

    [Fact]
    public void Latest_grant_is_loaded_after_reopening_the_store()
    {
        using (var store = WitnessGrantStore.Open(_path))
        {
            store.Save("web", CreateRecord(4));
            store.Save("web", CreateRecord(5));
        }

        using var reopened = WitnessGrantStore.Open(_path);
        var read = reopened.Load("web", out var warning);

        Assert.Null(warning);
        Assert.Equal((5UL, CreateRingId(8, 11, 21)), (read?.Epoch ?? 0, read?.Ring ?? default));
        Assert.Equal(CreateViewMembers(11, 21), read?.Members);
        Assert.Equal(TimeSpan.FromSeconds(8), read?.Hold);
        Assert.Null(reopened.Load("other", out _));
    }

    [Fact]
    public void Last_grant_that_excluded_each_node_is_saved_and_loaded()
    {
        using var store = WitnessGrantStore.Open(_path);
        store.Save("web", CreateRecord(5) with { LastGrantWithoutNode = new Dictionary<NodeId, ulong> { [new(1)] = 3, [new(2)] = 5 } });

        Assert.Equal([new(new(1), 3), new(new(2), 5)], store.Load("web", out _)!.LastGrantWithoutNode);
    }

    [Fact]
    public void History_id_is_saved_and_loaded()
    {
        using var store = WitnessGrantStore.Open(_path);
        store.Save("web", CreateRecord(5) with { HistoryId = 77, LastGrantWithoutNode = new Dictionary<NodeId, ulong> { [new(1)] = 3 } });

        var read = store.Load("web", out _)!;

        Assert.Equal((77UL, 3UL), (read.HistoryId, Assert.Single(read.LastGrantWithoutNode).Value));
    }

    [Theory]
    [InlineData("cluster-web.0")]
    [InlineData("cluster-web.1")]
    public void Grant_survives_corruption_of_either_copy(string name)
    {
        using var store = WitnessGrantStore.Open(_path);
        store.Save("web", CreateRecord(4));
        store.Save("web", CreateRecord(5));
        Corrupt(name);

        var read = store.Load("web", out var warning);

        Assert.Equal(5UL, read?.Epoch);
        Assert.Contains(name, warning, StringComparison.Ordinal);
    }

    [Fact]
    public void Corruption_of_both_copies_yields_no_grant_and_a_warning()
    {
        using var store = WitnessGrantStore.Open(_path);
        store.Save("web", CreateRecord(4));
        Corrupt("cluster-web.0");
        Corrupt("cluster-web.1");

        Assert.Null(store.Load("web", out var warning));
        Assert.Contains("full lease", warning, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(32, 0)]
    [InlineData(24, 9)]
    [InlineData(0, 9)]
    public void Older_grant_files_without_era_or_voting_number_are_readable(int missing, ulong era)
    {
        var bytes = WitnessGrantStore.GrantFileFormat.Encode(3, CreateRecord(4));
        byte[] older = [.. bytes[..^(missing + SHA256.HashSizeInBytes)]];

        Assert.True(WitnessGrantStore.GrantFileFormat.TryDecode([.. older, .. SHA256.HashData(older)], out _, out var read));

        Assert.Equal((4UL, era, 2), (read.Epoch, read.Era, read.Members.Count));
        Assert.Equal(missing == 0 ? (7UL, TimeSpan.FromSeconds(2)) : (0UL, TimeSpan.Zero), (read.VotingNumber, read.FailureDetectionTime));
    }

    [Fact]
    public void Every_bit_flip_and_truncation_of_a_grant_file_is_detected()
    {
        var bytes = WitnessGrantStore.GrantFileFormat.Encode(3, CreateRecord(4));
        for (var bit = 0; bit < bytes.Length * 8; bit++)
        {
            var corrupted = (byte[])bytes.Clone();
            corrupted[bit / 8] ^= (byte)(1 << (bit % 8));
            Assert.False(WitnessGrantStore.GrantFileFormat.TryDecode(corrupted, out _, out _));
        }

        for (var length = 0; length < bytes.Length; length++)
            Assert.False(WitnessGrantStore.GrantFileFormat.TryDecode(bytes.AsSpan(0, length), out _, out _));
    }

    [Fact]
    public void A_second_witness_on_the_same_directory_is_refused()
    {
        using var store = WitnessGrantStore.Open(_path);

        Assert.Equal(65, Assert.Throws<StateDirectoryException>(() => WitnessGrantStore.Open(_path)).ExitCode);
    }

    public void Dispose() => Directory.Delete(_path, recursive: true);

    private static PersistedWitnessGrant CreateRecord(ulong epoch) =>
        new(
            epoch, CreateRingId(8, 11, 21), CreateViewMembers(11, 21),
            TimeSpan.FromSeconds(8))
        { Era = 9, VotingNumber = 7, FailureDetectionTime = TimeSpan.FromSeconds(2) };

    private void Corrupt(string name)
    {
        var path = Path.Combine(_path, name);
        var bytes = File.ReadAllBytes(path);
        bytes[^1] ^= 1;
        File.WriteAllBytes(path, bytes);
    }
}
