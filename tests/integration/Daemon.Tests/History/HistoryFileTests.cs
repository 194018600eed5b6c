using Membership.Daemon.History;

namespace Membership.Daemon.Tests.History;

/// <summary>Tests that the history file survives daemon restarts and stays within its size limit.</summary>
public sealed class HistoryFileTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-history-");
    private int _failures;

    private string CurrentFile => Path.Combine(_directory.FullName, HistoryFile.FileName);

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void Reopened_history_returns_the_written_entries_and_skips_a_truncated_line()
    {
        Open().Append([new HistoryEntry(DateTimeOffset.UnixEpoch, "view", "n1 is lost", ["n1"]) { Reason = "\"quoted\"\nand more" }]);
        File.AppendAllText(CurrentFile, "{\"at\":\"2026-");
        Open().Append([]);

        var read = Assert.Single(Open().ReadBackwards());

        Assert.Equal(("n1 is lost", "\"quoted\"\nand more"), (read.Text, read.Reason));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(CurrentFile));
    }

    [Fact]
    public void Truncated_line_does_not_swallow_the_next_entry()
    {
        File.WriteAllText(CurrentFile, "{\"at\":\"2026-");

        Open().Append([new HistoryEntry(DateTimeOffset.UnixEpoch, "start", "the daemon on n1 started", ["n1"])]);

        Assert.Equal("start", Assert.Single(Open().ReadBackwards()).Kind);
    }

    [Fact]
    public void Whole_reason_of_an_entry_that_was_stored_without_marks_is_confidential()
    {
        File.WriteAllText(
            CurrentFile, """{"at":"2026-01-01T00:00:00+00:00","kind":"files","text":"changed","about":[],"reason":"a: -pZebra"}""" + "\n");

        Assert.Equal("⟦a: -pZebra⟧", Assert.Single(Open().ReadBackwards()).Reason);
    }

    [Theory]
    [InlineData("resource", "web 1f Running", "running")]
    [InlineData("transition", "web 1f Starting", "starting")]
    [InlineData("resource", "web removed 9f3c", "removed")]
    [InlineData("view", "1.2a n1 lost", null)]
    public void Resource_entry_without_a_state_gets_the_state_in_its_id(string kind, string id, string? state)
    {
        File.WriteAllText(CurrentFile, $$"""{"at":"2026-12-21T11:00:00Z","kind":"{{kind}}","text":"","about":["web"],"id":"{{id}}"}""");

        Assert.Equal(state, Assert.Single(Open().ReadBackwards()).State);
    }

    [Fact]
    public void History_size_is_bounded_and_the_oldest_entries_are_dropped_first()
    {
        var file = Open();
        var padding = new string('x', 100_000);
        for (var number = 0; number < 100; number++)
            file.Append([new HistoryEntry(DateTimeOffset.UnixEpoch.AddSeconds(number), "view", $"{number} {padding}", [])]);

        Assert.InRange(_directory.GetFiles().Sum(static each => each.Length), 1, 2 * HistoryFile.BytesMax);
        Assert.StartsWith("99 ", file.ReadBackwards().First().Text, StringComparison.Ordinal);
        Assert.False(file.ReadBackwards().Last().Text.StartsWith("0 ", StringComparison.Ordinal));
    }

    [Fact]
    public void Write_failure_is_reported()
    {
        new HistoryFile(Path.Combine(_directory.FullName, "none"), () => _failures++)
            .Append([new HistoryEntry(DateTimeOffset.UnixEpoch, "view", "n1 is lost", [])]);

        Assert.Equal(1, _failures);
    }

    private HistoryFile Open() => new(_directory.FullName, () => _failures++);
}
