using Membership.Configuration;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.State;
using Membership.Totem;

namespace Membership.Daemon.Tests.State;

/// <summary>Tests the first start after <c>mbr cluster restore</c> (I128).</summary>
public sealed class RestoredStateTests
{
    private static readonly DateTimeOffset SavedAt = new(2029, 12, 31, 23, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData(0, 2, true)]
    [InlineData(0, 100_000, true)]
    [InlineData(500_000_000, 50_000, true)]
    [InlineData(2048, 100_000, false)]
    public void Sequence_passes_that_of_the_lost_cluster(uint lead, uint laterCrashes, bool hasEra)
    {
        var era = (uint)FirstRingSequence.FromClock(SavedAt) + lead;
        using var temporary = Restore(hasEra ? era : 0);

        using var state = temporary.Open(year: 2030);

        Assert.InRange(state.RingSequence, era + (laterCrashes * (TotemNode.RingSequenceBlockSize + 8)), 1UL << 31);
    }

    [Fact]
    public void Each_later_restore_of_one_backup_starts_higher_and_no_series_of_backups_overflows()
    {
        using var temporary = Restore(1U << 30);
        var backup = new RestoredTablesFile(temporary.Path).Read();
        Assert.NotNull(backup);

        Assert.True(FirstRingSequence.AfterRestore(backup, SavedAt.AddMinutes(1)) > FirstRingSequence.AfterRestore(backup, SavedAt));
        for (var rebuild = 0; rebuild < 1000; rebuild++)
        {
            var next = FirstRingSequence.AfterRestore(backup, SavedAt);
            Assert.InRange(next, backup.Era + 1UL, (1UL << 31) - 1);
            backup = backup with { Era = (uint)next };
        }
    }

    [Fact]
    public void Backup_is_taken_over_once_and_outlasts_a_restart()
    {
        using var temporary = Restore(0);
        var first = temporary.GetRingSequenceAfterRestart();

        using var state = temporary.Open();

        Assert.Equal((first, (ulong?)SavedAt.UtcTicks), (state.RingSequence, state.Tables?.Position.Step));
        Assert.False(File.Exists(new RestoredTablesFile(temporary.Path).Location));
    }

    [Fact]
    public void Damaged_commands_keep_the_daemon_from_starting()
    {
        using var temporary = Restore(0);
        File.AppendAllText(new RestoredTablesFile(temporary.Path).Location, "x");

        Assert.Equal(ExitCode.BadStateDirectory, Assert.Throws<StateDirectoryException>(() => temporary.Open()).ExitCode);
    }

    private static TemporaryStateDirectory Restore(uint era)
    {
        var text = """{ cluster: c, key_file: c.key, nodes: [{ name: n1, id: 1, links: ["127.0.0.1:5405"] }] }"""u8.ToArray();
        var configuration = ConfigurationReader.Read("/membership.yaml", text, null).Configuration;
        Assert.NotNull(configuration);
        var temporary = new TemporaryStateDirectory();
        Directory.CreateDirectory(temporary.Path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        File.WriteAllBytes(
            new RestoredTablesFile(temporary.Path).Location, RestoredTablesFile.Encode(SavedAt, era, SavedCommands.Unknown, configuration));
        return temporary;
    }
}
