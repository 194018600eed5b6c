using System.Text;
using Membership.Linux;

namespace Membership.Keeper.Processes;

/// <summary>
/// Detects programs that are on a hung file system, such as an unreachable NFS server. Accessing such a file blocks the caller until it is
/// killed.
/// </summary>
internal sealed class FileSystemProber
{
    /// <summary>
    /// How long to wait for the file system. A slower one, such as a disk spinning up, is not an error: the program is just started through
    /// a wrapper.
    /// </summary>
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromMilliseconds(100);

    /// <summary>The number of bytes to read, which matches what the kernel reads before it executes a program.</summary>
    private const int ProbeReadBytes = 4096;

    /// <summary>The maximum depth of a chain of script interpreters (<c>#!</c> lines) that the kernel follows.</summary>
    private const int InterpreterDepthMax = 5;

    /// <summary>
    /// The checks in progress, at most one per program. Otherwise a hung file system would accumulate thousands of threads in an hour.
    /// </summary>
    private readonly Dictionary<(string Directory, string Program), Thread> _probes = [];

    /// <summary>Returns whether the directory and the program can be accessed without blocking, whether or not they exist.</summary>
    public bool IsResponsive(string directory, string program)
    {
        Thread? probe;
        lock (_probes)
        {
            if (!_probes.TryGetValue((directory, program), out probe))
            {
                probe = new Thread(
                    () => Probe(directory, program), maxStackSize: 256 * 1024)
                { IsBackground = true, Name = $"probe {program}" };
                probe.Start();   // Start first, because it may throw. The thread needs this lock to remove its entry.
                _probes.Add((directory, program), probe);
            }
        }

        return probe.Join(ResponseTimeout);
    }

    private void Probe(string directory, string program)
    {
        _ = Directory.Exists(directory);
        var next = program;
        for (var left = InterpreterDepthMax; next is not null && left > 0; left--) next = ReadInterpreter(next);
        lock (_probes) _probes.Remove((directory, program));
    }

    /// <summary>
    /// Reads the start of a file. For a script, returns the interpreter on its <c>#!</c> line, which the kernel must also read.
    /// </summary>
    private static unsafe string? ReadInterpreter(string path)
    {
        var file = FileCalls.Open(path, FileCalls.ReadOnly | FileCalls.CloseOnExec, 0);
        if (file < 0) return null;
        var bytes = stackalloc byte[ProbeReadBytes];
        var length = (int)Libc.Read(file, bytes, ProbeReadBytes);
        _ = Libc.Close(file);
        var line = new ReadOnlySpan<byte>(bytes, Math.Max(length, 0));
        if (!line.StartsWith("#!"u8)) return null;
        line = line[2..].TrimStart(" \t"u8);
        var end = line.IndexOfAny(" \t\n"u8);
        return end > 0 ? Encoding.UTF8.GetString(line[..end]) : null;
    }
}
