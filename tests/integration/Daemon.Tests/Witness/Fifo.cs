using System.ComponentModel;
using System.Runtime.InteropServices;

namespace Membership.Daemon.Tests.Witness;

/// <summary>
/// A named pipe that lets a test wait for other processes without polling. Opening it blocks until the other end is opened, and a reader
/// sees end of file once every process that inherited the pipe has exited.
/// </summary>
internal sealed partial class Fifo
{
    /// <summary>How long to wait for another process to open the pipe before the test fails.</summary>
    private static readonly TimeSpan OpenTimeout = TimeSpan.FromSeconds(30);

    public Fifo(string path)
    {
        Path = path;
        if (MakeFifo(path, 0b110_000_000) != 0) throw new Win32Exception();
    }

    public string Path { get; }

    /// <summary>Opens the pipe for reading. Completes once the other end is open for writing.</summary>
    public Task<StreamReader> OpenReaderAsync() => OpenAsync(() => new StreamReader(Path));

    /// <summary>Opens the pipe for writing. Completes once the other end is open for reading.</summary>
    public Task<StreamWriter> OpenWriterAsync() => OpenAsync(() => new StreamWriter(new FileStream(Path, FileMode.Open, FileAccess.Write)));

    // Uses a dedicated thread, because open blocks until the other end is opened.
    private static Task<T> OpenAsync<T>(Func<T> open) =>
        Task.Factory.StartNew(open, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default).WaitAsync(OpenTimeout);

    [LibraryImport("libc", EntryPoint = "mkfifo", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int MakeFifo(string path, uint mode);
}
