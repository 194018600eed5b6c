namespace Membership.Daemon.State;

/// <summary>
/// Stores one value in two copies, NAME.0 and NAME.1. Both are written in turn, so losing either file loses no completed write.
/// </summary>
internal sealed class MirroredFile<T>(DurableDirectory directory, string name, StateFileFormat<T> format)
    where T : class
{
    private readonly string[] _names = [$"{name}.0", $"{name}.1"];
    private readonly List<string> _missingFileNames = [];
    private ulong _generation;

    /// <summary>The base name of the two files, without the suffix.</summary>
    public string Name { get; } = name;

    /// <summary>The names of the files that were corrupt at the last read.</summary>
    public List<string> UnreadableFileNames { get; } = [];

    /// <summary>True if both files were present and valid at the last read.</summary>
    public bool AreBothValid => _missingFileNames.Count + UnreadableFileNames.Count == 0;

    /// <summary>
    /// The name of a corrupt or missing file whose other copy was valid; otherwise null. A file that is missing because the very first
    /// write was interrupted does not count.
    /// </summary>
    public string? LostCopyName =>
        _generation == 0 ? null : UnreadableFileNames.Concat(_generation > 1 ? _missingFileNames : []).FirstOrDefault();

    /// <summary>Returns the content with the higher generation, or null if neither file is valid.</summary>
    /// <exception cref="StateDirectoryException">A file exists but cannot be read (exit code 74).</exception>
    public T? Read()
    {
        T? newest = null;
        _missingFileNames.Clear();
        UnreadableFileNames.Clear();
        foreach (var name in _names)
        {
            if (directory.Read(name, format.BytesMax + 1) is not { } bytes) _missingFileNames.Add(name);
            else if (!format.TryDecode(bytes, out var generation, out var content)) UnreadableFileNames.Add(name);
            else if (newest is null || generation > _generation) (_generation, newest) = (generation, content);
        }

        return newest;
    }

    /// <summary>Writes the content durably to both files. Generation <c>g</c> goes to file <c>g mod 2</c>.</summary>
    /// <exception cref="StateDirectoryException">The content could not be made durable (exit code 74).</exception>
    public void Write(T content)
    {
        foreach (var _ in _names)
        {
            var next = _generation + 1;
            directory.Write(_names[next % 2], format.Encode(next, content));
            _generation = next;
        }
    }

    /// <summary>Renames both files to *.unreadable, so that they are kept but no longer used.</summary>
    public void Quarantine()
    {
        foreach (var name in _names) directory.QuarantineCorruptFile(name);
    }
}
