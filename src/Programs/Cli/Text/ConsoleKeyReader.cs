using System.Threading.Channels;

namespace Membership.Cli.Text;

/// <summary>Reads single key presses from the process's terminal.</summary>
internal static class ConsoleKeyReader
{
    /// <summary>
    /// Starts reading keys until the process exits. Uses a dedicated background thread, because a console read cannot be cancelled.
    /// </summary>
    public static ChannelReader<char> StartReading()
    {
        var keys = Channel.CreateUnbounded<char>(); // Typing speed limits its growth.
        var thread = new Thread(() =>
        {
            try
            {
                while (true) keys.Writer.TryWrite(Console.ReadKey(intercept: true).KeyChar);
            }
            catch (InvalidOperationException closed)
            {
                keys.Writer.Complete(closed); // The terminal was closed.
            }
        })
        {
            IsBackground = true,
            Name = "keys",
        };
        thread.Start();
        return keys.Reader;
    }
}
