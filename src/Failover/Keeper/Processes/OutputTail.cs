using System.Text;

namespace Membership.Keeper.Processes;

/// <summary>The end of a run's output as it was printed, before the log splits or suppresses lines. Thread-safe.</summary>
internal sealed class OutputTail
{
    public const int BytesMax = 16 * 1024;

    /// <summary>Replaces a line whose beginning is gone, because its rest may begin in the middle of a password.</summary>
    private const string OmittedLine = "membership-keeper: earlier output was omitted";

    private readonly Lock _gate = new();
    private byte[]? _bytes;   // Many runs print nothing.
    private int _length;
    private bool _hasOverflowed;

    /// <summary>Returns what <see cref="Read"/> would return after this output.</summary>
    public static string Cut(string text)
    {
        var tail = new OutputTail();
        tail.Append(Encoding.UTF8.GetBytes(text));
        return tail.Read();
    }

    public void Append(ReadOnlySpan<byte> printed)
    {
        lock (_gate)
        {
            _bytes ??= new byte[BytesMax];
            _hasOverflowed |= _length + printed.Length > BytesMax;
            var added = printed[^Math.Min(printed.Length, BytesMax)..];
            var kept = Math.Min(_length, BytesMax - added.Length);
            _bytes.AsSpan(_length - kept, kept).CopyTo(_bytes);
            added.CopyTo(_bytes.AsSpan(kept));
            _length = kept + added.Length;
        }
    }

    /// <summary>Returns the text from the first line that is complete. It may contain secrets.</summary>
    public string Read()
    {
        lock (_gate)
        {
            var text = Encoding.UTF8.GetString(_bytes.AsSpan(0, _length));
            if (!_hasOverflowed) return text;
            return OmittedLine + (text.IndexOf('\n', StringComparison.Ordinal) is >= 0 and var end ? text[end..] : "\n");
        }
    }
}
