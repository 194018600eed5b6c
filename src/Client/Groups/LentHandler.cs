using System.Runtime.ExceptionServices;
using System.Threading.Channels;

namespace Membership.Client;

/// <summary>The handler of a program that reads a group in place. While its loop waits for updates, the thread that reads the session may call it.</summary>
/// <remarks>The order holds because that thread does so only while no update waits, and the loop takes its handler back before it looks at them.</remarks>
/// <param name="updates">What waits for the loop.</param>
/// <param name="news">Wakes the loop.</param>
internal sealed class LentHandler(ChannelReader<Arrival> updates, ReadSignal news)
{
    private readonly Lock _calling = new();
    private volatile Action<MessageInPlace>? _handler;
    private ExceptionDispatchInfo? _thrown;

    /// <summary>The loop waits, or did a moment ago.</summary>
    public bool IsThere => _handler is not null;

    /// <summary>Waits for news, and lends the handler meanwhile. Throws what that has thrown.</summary>
    public async ValueTask WaitAsync(Action<MessageInPlace> handler)
    {
        _handler = handler;
        await news.WaitAsync().ConfigureAwait(false);
        _handler = null;
        ExceptionDispatchInfo? thrown;
        lock (_calling) (thrown, _thrown) = (_thrown, null);   // a call that has begun ends first
        thrown?.Throw();
    }

    /// <summary>Hands messages to the handler for as long as it is there, and not beyond a time of <see cref="Environment.TickCount64"/>.</summary>
    public void Call(ref MessageRun run, long until)
    {
        lock (_calling)
        {
            if (_handler is null || _thrown is not null || updates.TryPeek(out _)) return;
            try
            {
                while (run.Count > 0 && _handler is { } handler && Environment.TickCount64 < until) run.HandNextTo(handler);
            }
            catch (Exception thrown)
            {
                _thrown = ExceptionDispatchInfo.Capture(thrown);
                news.Raise(isHere: false);
            }
        }
    }
}
