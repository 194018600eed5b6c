using Google.Protobuf;
using Membership.Linux;
using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>Stores the list of hidden problems in the state directory, so that it survives a restart of all daemons.</summary>
/// <param name="directory">The state directory.</param>
/// <param name="onDiskError">Called when a write fails. The hidden problems then reappear after a restart of all daemons.</param>
internal sealed class HiddenProblemsFile(string directory, Action onDiskError)
{
    /// <summary>The name of the file in the state directory.</summary>
    public const string Name = "hidden-problems";

    private string _savedFingerprint = "";

    private string Path => System.IO.Path.Combine(directory, Name);

    /// <summary>Reads the entries that an earlier daemon run saved. Returns an empty list if the file is missing or unreadable.</summary>
    public IReadOnlyList<HiddenProblem> Read()
    {
        try
        {
            IReadOnlyList<HiddenProblem> entries = File.Exists(Path) ? ProblemReport.Parser.ParseFrom(File.ReadAllBytes(Path)).Hidden : [];
            _savedFingerprint = Fingerprint(entries);
            return entries;
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException or InvalidProtocolBufferException)
        {
            return [];   // all problems reappear, and the next change rewrites the file
        }
    }

    /// <summary>Saves the entries if they have changed since the last read or write.</summary>
    public void SaveIfChanged(IReadOnlyList<HiddenProblem> entries)
    {
        var fingerprint = Fingerprint(entries);
        if (fingerprint == _savedFingerprint) return;
        _savedFingerprint = fingerprint;
        try
        {
            new AtomicFile(Path, Durability.ProcessCrash) { Mode = AtomicFile.OwnerOnly }
                .Write(new ProblemReport { Hidden = { entries } }.ToByteArray());
        }
        catch (Exception unwritable) when (unwritable is IOException or UnauthorizedAccessException)
        {
            onDiskError();
        }
    }

    private static string Fingerprint(IEnumerable<HiddenProblem> entries) =>
        string.Join(
            '\n',
            entries.OrderBy(static entry => entry.Id, StringComparer.Ordinal).Select(static entry => $"{entry.Id} {entry.SaidUnixMs}"));
}
