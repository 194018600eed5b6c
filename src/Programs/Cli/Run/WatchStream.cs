using System.Globalization;
using Membership.Client;

namespace Membership.Cli.Run;

/// <summary>
/// Reads the items of a daemon's watch stream one at a time. If the first item is expected immediately, the command's timeout applies to
/// it.
/// </summary>
internal sealed class WatchStream<T> : IAsyncDisposable
{
    private readonly CommandContext _context;
    private readonly string? _waitingFor;
    private readonly CancellationTokenSource _stop;
    private readonly IAsyncEnumerator<T> _items;
    private bool _isFirst = true;
    private Task<T>? _pending;

    /// <summary>Opens the watch stream.</summary>
    /// <param name="context">The context of the running command.</param>
    /// <param name="waitingFor">Describes the wait for the first item in a timeout error. Null disables that timeout.</param>
    /// <param name="open">Starts the watch call.</param>
    /// <param name="cancellationToken">Closes the stream.</param>
    public WatchStream(
        CommandContext context, string? waitingFor, Func<CancellationToken, IAsyncEnumerable<T>> open, CancellationToken cancellationToken)
    {
        _context = context;
        _waitingFor = waitingFor;
        _stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        _items = open(_stop.Token).GetAsyncEnumerator(_stop.Token);
    }

    /// <summary>Returns the next item, or throws a <see cref="CliException"/> if the stream fails or ends.</summary>
    public Task<T> NextAsync()
    {
        var move = MoveAsync();
        _pending = move;
        if (!_isFirst || _waitingFor is null)
            return move;
        _isFirst = false;
        return _context.WithinTimeoutAsync(_waitingFor, _ => move, _stop.Token);
    }

    /// <summary>Prints each item as one line until the limit is reached or the operator interrupts. Returns the last item.</summary>
    /// <param name="limit">The maximum number of items, or 0 for no limit.</param>
    /// <param name="toJson">Converts an item to its line of JSON output.</param>
    /// <param name="format">Formats an item as text. The time of day is prepended.</param>
    /// <param name="cancellationToken">Cancelled when the operator interrupts the command.</param>
    public async Task<T?> PrintAsync(
        long limit, Func<T, IJsonDocument> toJson, Func<T, string> format, CancellationToken cancellationToken)
    {
        T? last = default;
        try
        {
            for (long shown = 0; limit == 0 || shown < limit; shown++)
            {
                var item = await NextAsync();
                last = item;
                var timestamp = _context.Host.Time.GetLocalNow().ToString("HH:mm:ss.fff", CultureInfo.InvariantCulture);
                _context.WriteResult(() => toJson(item), $"{timestamp}  {format(item)}");
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // An interrupt is the normal way to end a watch.
        }
        return last;
    }

    /// <summary>
    /// Passes each item to <paramref name="write"/> until it returns true or the operator interrupts. Flushes the lines whenever the buffer
    /// is full or the stream is idle.
    /// </summary>
    public async Task WriteToAsync(OutputLineBuffer lines, Func<T, bool> write, CancellationToken cancellationToken)
    {
        try
        {
            var isDone = false;
            while (!isDone)
            {
                var next = NextAsync();
                if (lines.IsFull || !next.IsCompleted)
                    await lines.FlushAsync(cancellationToken);
                isDone = write(await next);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // An interrupt is the normal way to end a watch.
        }
        finally
        {
            await lines.FlushAsync(CancellationToken.None);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        if (_pending is not null) // An enumerator cannot be disposed during MoveNextAsync. Its error is no longer needed.
            await ((Task)_pending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _items.DisposeAsync();
        _stop.Dispose();
    }

    private async Task<T> MoveAsync()
    {
        try
        {
            return await _items.MoveNextAsync()
                ? _items.Current
                : throw new CliException(ErrorCatalogue.StreamEnded, ("socket", _context.Socket));
        }
        catch (MembershipException failure)
        {
            throw DaemonErrors.Translate(failure, _context.Socket);
        }
    }
}
