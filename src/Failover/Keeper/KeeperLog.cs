using System.Threading.Channels;
using Membership.KeeperContract;
using Membership.Text;

namespace Membership.Keeper;

/// <summary>Writes the keeper's log to standard error. Logging never blocks: lines are dropped when the queue is full.</summary>
internal sealed class KeeperLog
{
    private const int QueuedLinesMax = 1000;

    /// <summary>The maximum length of a log line in characters, enough for an exception with its stack trace.</summary>
    private const int LineLengthMax = 8000;

    private readonly Channel<string> _lines = Channel.CreateBounded<string>(new BoundedChannelOptions(QueuedLinesMax)
    {
        SingleReader = true,
        FullMode = BoundedChannelFullMode.DropWrite,
    });

    private readonly Thread _writer;

    public KeeperLog(TextWriter target)
    {
        _writer = new Thread(() => RunWriter(target)) { IsBackground = true, Name = "log" };
        _writer.Start();
    }

    /// <summary>Queues one log message.</summary>
    public void WriteLine(string text) => _lines.Writer.TryWrite(text);

    /// <summary>Closes the log and waits up to one second for queued lines to be written.</summary>
    public void Close()
    {
        _lines.Writer.TryComplete();
        _writer.Join(TimeSpan.FromSeconds(1));
    }

    private void RunWriter(TextWriter target)
    {
        while (_lines.Reader.WaitToReadAsync().AsTask().GetAwaiter().GetResult())
        {
            while (_lines.Reader.TryRead(out var line))
            {
                try
                {
                    target.WriteLine(SingleLineText.Sanitize(ConfidentialText.Reveal(line).ReplaceLineEndings(" "), LineLengthMax));
                }
                catch (IOException)
                {
                    // The terminal that started the keeper is gone. The daemon still receives all events.
                }
            }
        }
    }
}
