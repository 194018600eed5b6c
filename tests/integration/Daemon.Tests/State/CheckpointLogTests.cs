using Membership.Checkpoints;
using Membership.Daemon.State;

namespace Membership.Daemon.Tests.State;

/// <summary>Tests the log of the checkpoint file: its cost, torn writes and damage.</summary>
public sealed class CheckpointLogTests : IDisposable
{
    private const int Page = CheckpointLog.PageBytes;
    private const int Sector = 512;
    private const int LogOffset = 4 * CheckpointFile.SlotBytes;

    private readonly TemporaryStateDirectory _directory = new();
    private readonly Dictionary<string, CheckpointEntry> _entries = [];
    private ulong _version;

    public CheckpointLogTests() => _directory.Open().Dispose();

    private string FilePath => _directory.GetFilePath("checkpoints");

    [Fact]
    public void A_cursor_in_a_full_table_costs_at_most_16_KB_on_average()
    {
        for (var name = 0; name < 62; name++) Put($"{name}", CheckpointEntry.ValueBytesMax);
        var file = OpenFile();
        for (var write = 0; write < 2; write++) file.Write(Put("cursor", 8));

        const int Writes = CheckpointLog.RecordCount + 1;
        var before = CountWrittenBytes();
        for (var write = 0; write < Writes; write++) file.Write(Put("cursor", 8));

        Assert.InRange((CountWrittenBytes() - before) / Writes, 2 * Page, 16_000);
        Assert.Equal(Snapshot().Encode(), OpenFile().Read()?.Encode());

        static long CountWrittenBytes() => long.Parse(
            File.ReadLines("/proc/thread-self/io").Single(static line => line.StartsWith("wchar", StringComparison.Ordinal))[6..], null);
    }

    [Fact]
    public void A_power_loss_during_any_kind_of_write_leaves_the_previous_table_or_the_new_one()
    {
        var file = OpenFile();
        file.Write(Put("a", 600));
        WriteAndTear(file, Put("b", 600));   // adds the log
        WriteAndTear(file, Put("a", 900));
        _entries.Remove("a");
        WriteAndTear(file, Snapshot() with { IsMarked = true });
        Put("c", 2048);
        WriteAndTear(file, Put("d", 2048));   // exceeds a record
        for (var write = 1; write < CheckpointLog.RecordCount; write++) file.Write(Put($"{write % 5}", 8));
        for (var write = 0; write < 3; write++) WriteAndTear(file, Put("b", 700));   // the last record, a whole table, a reused page

        file = OpenFile();
        file.Read();
        for (var write = 0; write < 2; write++) WriteAndTear(file, Put("b", 800));
    }

    [Theory]
    [InlineData(true, 6)]
    [InlineData(true, 7)]
    [InlineData(true, 6, 9)]
    [InlineData(false, 6, 7)]
    public void One_damaged_page_of_a_record_loses_nothing_and_a_lost_record_is_noticed(bool isReadable, params int[] pages)
    {
        var file = OpenFile();
        for (var generation = 1; generation <= 4; generation++) file.Write(Put($"{generation}", 8));
        var bytes = File.ReadAllBytes(FilePath);
        foreach (var page in pages) bytes[LogOffset + (page * Page) + 30] ^= 1;
        File.WriteAllBytes(FilePath, bytes);

        using var state = _directory.Open();
        Assert.Equal((isReadable ? 4 : null, !isReadable), (state.Checkpoints?.Table.Entries.Count, state.AreCheckpointsDamaged));
    }

    [Fact]
    public void A_file_that_has_lost_its_log_is_damaged()
    {
        var file = OpenFile();
        for (var write = 0; write < 3; write++) file.Write(Put("a", 8));
        File.WriteAllBytes(FilePath, File.ReadAllBytes(FilePath)[..LogOffset]);

        Assert.Throws<IOException>(() => OpenFile().Read());
    }

    [Fact]
    public async Task A_file_without_a_log_gets_one_at_the_next_write()
    {
        for (var write = 0; write < 2; write++)
        {
            using var state = _directory.Open();
            var sink = new RecordingReservationSink();
            state.Persist(Put("a", 8), sink);
            await sink.CheckpointsStored.Task.WaitAsync(TimeSpan.FromSeconds(30));
        }

        var bytes = await File.ReadAllBytesAsync(FilePath);
        Assert.True(bytes.Length > LogOffset);
        Assert.True(bytes.AsSpan(CheckpointFile.SlotBytes + sizeof(uint)).StartsWith("MBRCHKP2"u8));
    }

    public void Dispose() => _directory.Dispose();

    /// <summary>Returns files in which only some of the changed sectors have reached the disk.</summary>
    private static IEnumerable<byte[]> Tear(byte[] before, byte[] after)
    {
        // The file grows, and is flushed, before anything is overwritten.
        byte[] grown = [.. before, .. new byte[after.Length - before.Length]];
        if (grown.Length > before.Length) yield return grown[..(before.Length + Page + Sector)];
        var changed = Enumerable.Range(0, after.Length / Sector).Select(static sector => sector * Sector)
            .Where(at => !grown.AsSpan(at, Sector).SequenceEqual(after.AsSpan(at, Sector))).ToArray();
        var random = new Random(changed[0]);
        for (var count = 0; count < changed.Length; count++)
        {
            yield return Mix(changed[..count]);
            yield return Mix(changed.Where(_ => random.Next(4) > 0));
        }

        byte[] Mix(IEnumerable<int> arrived)
        {
            var torn = grown.ToArray();
            foreach (var at in arrived) after.AsSpan(at, Sector).CopyTo(torn.AsSpan(at));
            return torn;
        }
    }

    private void WriteAndTear(CheckpointFile file, StoredCheckpoints next)
    {
        var (before, previous) = (File.ReadAllBytes(FilePath), OpenFile().Read()?.Encode());
        file.Write(next);
        var after = File.ReadAllBytes(FilePath);
        Assert.Equal(next.Encode(), OpenFile().Read()?.Encode());

        var later = new StoredCheckpoints(CheckpointTable.FromBackup(0, [])!, IsMarked: true);   // not null without entries
        foreach (var torn in Tear(before, after))
        {
            File.WriteAllBytes(FilePath, torn);
            var restarted = OpenFile();
            Assert.Contains(restarted.Read()?.Encode(), (byte[]?[])[previous, next.Encode()]);
            restarted.Write(later);
            Assert.Equal(later.Encode(), OpenFile().Read()?.Encode());
        }

        File.WriteAllBytes(FilePath, after);
    }

    private CheckpointFile OpenFile() => new(_directory.Path);

    private StoredCheckpoints Put(string name, int bytes)
    {
        _entries[name] = new CheckpointEntry(name, [.. Enumerable.Repeat((byte)++_version, bytes)], _version, Token: 0);
        return Snapshot();
    }

    private StoredCheckpoints Snapshot() =>
        new(CheckpointTable.FromBackup(_version, _entries.Values) ?? throw new InvalidOperationException("the table is full"), false);
}
