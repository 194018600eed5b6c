using Membership.Daemon.History;
using Membership.V1;

namespace Membership.Daemon.Tests.History;

/// <summary>A history file in a temporary directory.</summary>
internal sealed class ScratchHistory : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-history-");
    private readonly DateTimeOffset _now;

    public ScratchHistory(IReadOnlyCollection<HistoryEntry> entries, DateTimeOffset now)
    {
        (_now, File) = (now, Reopen());
        File.Append(entries);
    }

    public HistoryFile File { get; }

    public string Path => System.IO.Path.Combine(_directory.FullName, HistoryFile.FileName);

    public void Dispose() => _directory.Delete(recursive: true);

    public HistoryFile Reopen() => new(_directory.FullName, static () => Assert.Fail("disk error"));

    public GetHistoryResponse Read(GetHistoryRequest request)
    {
        using var lines = File.Open();
        return HistoryQuery.ReadEvents(lines, request, _now);
    }

    public GetStateAtResponse ReadState(string position)
    {
        using var lines = File.Open();
        return HistoryQuery.ReadState(lines, position);
    }
}
