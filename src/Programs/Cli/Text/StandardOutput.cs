using System.Runtime.InteropServices;
using Membership.Linux;

namespace Membership.Cli.Text;

/// <summary>A stream that writes to standard output directly with the write(2) system call.</summary>
/// <remarks>
/// .NET console streams ignore a closed pipe, so <c>mbr ring tail | head</c> would run forever. File streams track their own position
/// and would overwrite what other processes write to the same file. This stream avoids both problems.
/// </remarks>
internal sealed unsafe class StandardOutput : Stream
{
    private const int FileDescriptor = 1;
    private const int WouldBlockErrno = 11;  // EAGAIN
    private const int BrokenPipeErrno = 32;  // EPIPE
    private const short PollOut = 4;

    public override bool CanRead => false;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException("standard output has no length");

    public override long Position
    {
        get => throw new NotSupportedException("standard output has no position");
        set => throw new NotSupportedException("standard output has no position");
    }

    public override void Flush()
    {
        // Writes are unbuffered, so there is nothing to flush.
    }

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        fixed (byte* bytes = buffer)
        {
            for (var done = 0; done < buffer.Length;)
            {
                var written = Libc.Write(FileDescriptor, bytes + done, (nuint)(buffer.Length - done));
                if (written >= 0) done += (int)written;
                else if (Libc.Errno == WouldBlockErrno) WaitUntilWritable();
                else if (Libc.Errno == BrokenPipeErrno) throw new BrokenPipeException();
                else if (Libc.Errno != Libc.Eintr) throw new IOException(Marshal.GetPInvokeErrorMessage(Libc.Errno));
            }
        }
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException("standard output cannot be read");

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException("standard output has no position");

    public override void SetLength(long value) => throw new NotSupportedException("standard output has no length");

    // Waits until the descriptor is writable. Needed when another process that shares the terminal or pipe has made it non-blocking.
    private static void WaitUntilWritable()
    {
        var wait = new Libc.PollEntry { Descriptor = FileDescriptor, Events = PollOut };
        _ = Libc.Poll(&wait, 1, -1); // Ignore the result; the next write reports any error.
    }
}

/// <summary>
/// Thrown when the reader of standard output has closed the pipe. Like other Unix filters, the command then exits silently.
/// </summary>
internal sealed class BrokenPipeException() : IOException("the reader of the output closed the pipe");
