using System.Text;

namespace Membership.Keeper.Processes;

/// <summary>Detects programs that are on a hung file system, such as an unreachable NFS server. Accessing such a file blocks the caller until it is killed.</summary>
internal sealed class DiskLooks
{
    /// <summary>How long to wait for the file system. A slower one, such as a disk spinning up, is not an error: the program is just started through a wrapper.</summary>
    private static readonly TimeSpan AnswerMax = TimeSpan.FromMilliseconds(100);

    /// <summary>The number of bytes to read, which matches what the kernel reads before it executes a program.</summary>
    private const int BytesRead = 4096;

    /// <summary>The maximum depth of a chain of script interpreters (<c>#!</c> lines) that the kernel follows.</summary>
    private const int InterpretersMax = 5;

    /// <summary>The checks in progress, at most one per program. Otherwise a hung file system would accumulate thousands of threads in an hour.</summary>
    private readonly Dictionary<(string Directory, string Program), Thread> _looks = [];

    /// <summary>Returns whether the directory and the program can be accessed without blocking, whether or not they exist.</summary>
    public bool Answer(string directory, string program)
    {
        Thread? look;
        lock (_looks)
        {
            if (!_looks.TryGetValue((directory, program), out look))
            {
                look = new Thread(() => Look(directory, program), maxStackSize: 256 * 1024) { IsBackground = true, Name = $"probe {program}" };
                look.Start();   // Start first, because it may throw. The thread needs this lock to remove its entry.
                _looks.Add((directory, program), look);
            }
        }

        return look.Join(AnswerMax);
    }

    private void Look(string directory, string program)
    {
        _ = Directory.Exists(directory);
        var next = program;
        for (var left = InterpretersMax; next is not null && left > 0; left--) next = Touch(next);
        lock (_looks) _looks.Remove((directory, program));
    }

    /// <summary>Reads the start of a file. For a script, returns the interpreter on its <c>#!</c> line, which the kernel must also read.</summary>
    private static unsafe string? Touch(string path)
    {
        var file = Posix.Open(path, Posix.ReadOnly | Posix.CloseOnExec, 0);
        if (file < 0) return null;
        var bytes = stackalloc byte[BytesRead];
        var length = (int)Posix.Read(file, bytes, BytesRead);
        _ = Posix.Close(file);
        var line = new ReadOnlySpan<byte>(bytes, Math.Max(length, 0));
        if (!line.StartsWith("#!"u8)) return null;
        line = line[2..].TrimStart(" \t"u8);
        var end = line.IndexOfAny(" \t\n"u8);
        return end > 0 ? Encoding.UTF8.GetString(line[..end]) : null;
    }
}
