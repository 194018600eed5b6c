using Membership.Linux;
using Membership.Text;

namespace Membership.Keeper.Processes;

/// <summary>
/// Reads the output of a resource's processes into its log. It uses a named pipe, so that a restarted keeper can reopen it.
/// </summary>
internal sealed unsafe class ResourceOutputPipe : IDisposable
{
    private const int BufferBytes = 64 * 1024;

    /// <summary>The maximum number of bytes read in one call, so that other callers get the lock.</summary>
    private const int BytesPerDrainMax = 1 << 20;

    /// <summary>After this long without output, a resource that was flooding the log counts as having paused.</summary>
    private const int QuietPeriodMs = 100;

    private readonly Lock _gate = new();
    private readonly RotatingResourceLog _log;
    private readonly OutputTail? _tail;
    private readonly byte[] _buffer = new byte[BufferBytes];
    private int _pipe;

    /// <summary>Opens the named pipe, creating it if necessary.</summary>
    /// <param name="tail">Gets a copy of the output, unless it is null.</param>
    /// <exception cref="ResourceException">The pipe cannot be created.</exception>
    public ResourceOutputPipe(string path, RotatingResourceLog log, OutputTail? tail)
    {
        (Path, _log, _tail) = (path, log, tail);
        _pipe = NamedPipe.Open(path);
    }

    /// <summary>The path at which the resource's processes open the pipe.</summary>
    public string Path { get; }

    /// <summary>A suffix for error messages that quotes the last line of output, finished or not. Empty if there was no output.</summary>
    public string LastOutputSuffix
    {
        get
        {
            Flush();
            return LastLine is { Length: > 0 } line ? $"; last output: {ConfidentialText.Mark(line)}" : "";
        }
    }

    /// <summary>The last line read from the pipe, or an empty string if there was none.</summary>
    public string LastLine
    {
        get
        {
            lock (_gate) return _log.LastLine;
        }
    }

    /// <summary>Makes <see cref="LastLine"/> empty until there is new output.</summary>
    public void ForgetLastLine()
    {
        Flush();
        lock (_gate) _log.ForgetLastLine();
    }

    /// <summary>Sets <see cref="RotatingResourceLog.LineFilter"/>.</summary>
    public void FilterLines(Func<string, string> filter)
    {
        lock (_gate) _log.LineFilter = filter;
    }

    /// <summary>Logs all output so far, including an unfinished line.</summary>
    public void Flush()
    {
        Drain();
        lock (_gate) _log.Flush();
    }

    /// <summary>Reads output until the given descriptor becomes readable. Blocks, so it needs a dedicated thread.</summary>
    /// <param name="stopDescriptor">
    /// A pidfd from <see cref="ProcessCalls.OpenPidfd"/>, which becomes readable when the process exits, or an eventfd from
    /// <see cref="Libc.OpenEventFd"/>.
    /// </param>
    public void ReadUntilSignalled(int stopDescriptor)
    {
        var entries = stackalloc Libc.PollEntry[2];
        entries[0] = new Libc.PollEntry { Descriptor = stopDescriptor, Events = Libc.PollIn };
        entries[1] = new Libc.PollEntry { Descriptor = _pipe, Events = Libc.PollIn };
        do
        {
            entries[0].ReturnedEvents = entries[1].ReturnedEvents = 0;
            var isFlooded = HasSuppressedOutput;
            _ = Libc.Poll(entries, 2, isFlooded ? QuietPeriodMs : -1);
            if (entries[1].ReturnedEvents != 0) Drain();
            else if (isFlooded) WriteSuppressedTail();
            if (isFlooded) Thread.Sleep(1);   // Let the pipe fill up, so that a flood does not occupy a whole CPU.
        }
        while (entries[0].ReturnedEvents == 0);
    }

    private bool HasSuppressedOutput
    {
        get
        {
            lock (_gate) return _log.HasSuppressedOutput;
        }
    }

    private void WriteSuppressedTail()
    {
        lock (_gate) _log.WriteSuppressedTail();
    }

    /// <summary>Reads the available output without blocking and returns the number of bytes read.</summary>
    public int Drain()
    {
        lock (_gate)
        {
            fixed (byte* buffer = _buffer)
            {
                var total = 0;
                while (total < BytesPerDrainMax && _pipe >= 0)
                {
                    var read = (int)Libc.Read(_pipe, buffer, BufferBytes);
                    if (read <= 0) break;
                    _log.AppendOutput(new ReadOnlySpan<byte>(buffer, read));
                    _tail?.Append(new ReadOnlySpan<byte>(buffer, read));
                    total += read;
                }

                return total;
            }
        }
    }

    /// <summary>Reads the remaining output, closes the log and deletes the pipe.</summary>
    public void Dispose()
    {
        Drain();
        lock (_gate)
        {
            if (_pipe < 0) return;
            _log.Flush();
            _log.Dispose();
            _ = Libc.Close(_pipe);
            _pipe = -1;
            File.Delete(Path);
        }
    }
}
