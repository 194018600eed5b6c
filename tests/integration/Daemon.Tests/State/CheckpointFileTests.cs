using Membership.Checkpoints;
using Membership.Daemon.State;

namespace Membership.Daemon.Tests.State;

public sealed class CheckpointFileTests : IDisposable
{
    private static readonly StoredCheckpoints Older = StoredCheckpoints.Decode(new byte[58])!;   // an empty table is all zeros
    private static readonly StoredCheckpoints Newer = Older with { IsMarked = true };

    private readonly TemporaryStateDirectory _directory = new();

    public CheckpointFileTests() => _directory.Open().Dispose();

    private string FilePath => _directory.GetFilePath("checkpoints");

    [Theory]
    [InlineData(true, 0)]
    [InlineData(true, 1)]
    [InlineData(true, 2)]
    [InlineData(true, 3)]
    [InlineData(false, 1, 3)]
    public void One_damaged_slot_loses_nothing_and_a_torn_write_leaves_the_previous_table(bool findsNewer, params int[] slots)
    {
        Store(Older);
        Store(Newer);
        var bytes = File.ReadAllBytes(FilePath);
        foreach (var slot in slots) bytes[(slot * CheckpointFile.SlotBytes) + 30] ^= 1;
        File.WriteAllBytes(FilePath, bytes);

        using var state = _directory.Open();
        Assert.Equal(findsNewer, state.Checkpoints?.IsMarked);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(4 * CheckpointFile.SlotBytes)]
    public void An_unreadable_file_does_not_stop_the_daemon_and_is_replaced(int length)
    {
        File.WriteAllBytes(FilePath, Enumerable.Repeat((byte)0xff, length).ToArray());
        using (var state = _directory.Open()) Assert.True(state is { AreCheckpointsDamaged: true, LoadWarning: not null });

        Store(Newer);
        Assert.True(new CheckpointFile(_directory.Path).Read()?.IsMarked);
    }

    [Fact]
    public async Task A_failed_write_is_repeated_and_does_not_stop_the_node()
    {
        using var state = _directory.Open();
        var (obstacle, sink) = (Directory.CreateDirectory($"{FilePath}.new"), new RecordingReservationSink());
        state.Persist(Newer, sink);
        Assert.Contains(FilePath, await sink.CheckpointFailure.Task.WaitAsync(TimeSpan.FromSeconds(30)), StringComparison.Ordinal);

        obstacle.Delete();
        await sink.CheckpointsStored.Task.WaitAsync(TimeSpan.FromSeconds(30));
        Assert.Null(sink.Failure);
    }

    public void Dispose() => _directory.Dispose();

    private void Store(StoredCheckpoints stored)
    {
        using var state = _directory.Open();
        var sink = new RecordingReservationSink();
        state.Persist(stored, sink);
        Assert.True(SpinWait.SpinUntil(() => sink.CheckpointsStored.Task.IsCompleted, TimeSpan.FromSeconds(30)));
    }
}
