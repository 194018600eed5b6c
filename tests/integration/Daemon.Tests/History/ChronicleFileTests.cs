using Membership.Daemon.History;

namespace Membership.Daemon.Tests.History;

/// <summary>Tests that the history file survives daemon restarts and stays within its size limit.</summary>
public sealed class ChronicleFileTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-history-");
    private int _failures;

    private string Newer => Path.Combine(_directory.FullName, HistoryFile.Name);

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void The_next_daemon_reads_what_was_written_and_passes_a_broken_line_over()
    {
        Open().Append([new HistoryEntry(DateTimeOffset.UnixEpoch, "view", "n1 is lost", ["n1"]) { Reason = "\"quoted\"\nand more" }]);
        File.AppendAllText(Newer, "{\"at\":\"2026-");
        Open().Append([]);

        var read = Assert.Single(Open().Read());

        Assert.Equal(("n1 is lost", "\"quoted\"\nand more"), (read.Text, read.Reason));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(Newer));
    }

    [Fact]
    public void It_is_bounded_and_the_oldest_goes_first()
    {
        var file = Open();
        var long_ = new string('x', 100_000);
        for (var number = 0; number < 100; number++) file.Append([new HistoryEntry(DateTimeOffset.UnixEpoch.AddSeconds(number), "view", $"{number} {long_}", [])]);

        Assert.InRange(_directory.GetFiles().Sum(static each => each.Length), 1, 2 * HistoryFile.BytesMax);
        Assert.StartsWith("99 ", file.Read()[^1].Text, StringComparison.Ordinal);
        Assert.False(file.Read()[0].Text.StartsWith("0 ", StringComparison.Ordinal));
    }

    [Fact]
    public void A_disk_that_takes_nothing_is_told()
    {
        new HistoryFile(Path.Combine(_directory.FullName, "none"), () => _failures++).Append([new HistoryEntry(DateTimeOffset.UnixEpoch, "view", "n1 is lost", [])]);

        Assert.Equal(1, _failures);
    }

    private HistoryFile Open() => new(_directory.FullName, () => _failures++);
}
