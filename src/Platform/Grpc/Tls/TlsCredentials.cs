namespace Membership.Grpc.Tls;

/// <summary>
/// Holds a TLS identity and reloads it when its certificate, key or CA file changes, so certificates can be rotated without a restart.
/// </summary>
/// <remarks>
/// If the changed files cannot be used, the previous identity stays active and the failure is reported once per change. Thread-safe.
/// </remarks>
public sealed class TlsCredentials
{
    private readonly Lock _gate = new();
    private readonly TlsFiles _files;
    private FileStamp[] _fileStamps;
    private TlsIdentity _current;

    private TlsCredentials(TlsFiles files, FileStamp[] stamps, TlsIdentity identity)
    {
        (_files, _fileStamps, _current) = (files, stamps, identity);
    }

    /// <summary>Raised when a new identity has been loaded.</summary>
    public event Action<TlsIdentity>? Changed;

    /// <summary>Raised when the files have changed but cannot be used.</summary>
    public event Action<TlsFileException>? Refused;

    /// <summary>The most recent identity that was loaded successfully.</summary>
    public TlsIdentity Current
    {
        get
        {
            lock (_gate) return _current;
        }
    }

    /// <summary>Loads the initial identity from the files.</summary>
    /// <exception cref="TlsFileException">One of the files cannot be used.</exception>
    public static TlsCredentials Load(TlsFiles files)
    {
        ArgumentNullException.ThrowIfNull(files);
        var stamps = ReadStamps(files);   // taken before reading, so that a concurrent change triggers a reload
        return new TlsCredentials(files, stamps, TlsIdentity.Load(files));
    }

    /// <summary>
    /// Reloads the files if any of them has changed, and returns the current identity. Each call checks the size and modification time of
    /// the three files.
    /// </summary>
    public TlsIdentity Refresh()
    {
        TlsIdentity? changed = null;
        TlsFileException? refused = null;
        TlsIdentity current;
        lock (_gate)
        {
            var stamps = ReadStamps(_files);
            if (!stamps.AsSpan().SequenceEqual(_fileStamps))
            {
                _fileStamps = stamps;
                try
                {
                    changed = _current = TlsIdentity.Load(_files);
                }
                catch (TlsFileException error)
                {
                    refused = error;
                }
            }
            current = _current;
        }
        if (changed is not null) Changed?.Invoke(changed);
        if (refused is not null) Refused?.Invoke(refused);
        return current;
    }

    private static FileStamp[] ReadStamps(TlsFiles files) => [.. files.AllPaths.Select(FileStamp.Read)];

    private readonly record struct FileStamp(long Length, DateTime LastWriteTime)
    {
        /// <summary>
        /// Returns the size and modification time of the file. The file is opened so that a symbolic link is followed, because the link's
        /// own time does not change with its target.
        /// </summary>
        public static FileStamp Read(string path)
        {
            try
            {
                using var file = File.OpenHandle(path);
                return new(RandomAccess.GetLength(file), File.GetLastWriteTimeUtc(file));
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                return default;
            }
        }
    }
}
