using System.Threading.Channels;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client;

/// <summary>Serves one consumer resource. Keeps a call to the daemon open, and runs the application's method whenever the daemon starts the resource.</summary>
/// <remarks>Requests are derived from the run's state, not from events, so that they are sent again on the next call if one is lost.</remarks>
internal sealed class ResourceServing(
    ResourceService.ResourceServiceClient service, MembershipClientOptions options, Reconnect reconnect, string name, Func<FailoverHold, CancellationToken, Task> run) : IDisposable
{
    private readonly string _operation = $"Serving {name}";
    private readonly Channel<bool> _news = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite, SingleReader = true });
    private volatile ConsumerRun? _run;   // The latest run. Only the reader replaces it.
    private volatile bool _isClosing;
    private Task _nextNews = Task.CompletedTask;   // Kept across calls, because an abandoned read would consume the next call's signal.
    private TimeSpan _askPause = AskPace.Shortest;

    /// <summary>Serves until canceled or until a failure that a retry cannot fix. Completes only after the application's method has ended.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var started = options.TimeProvider.GetTimestamp();
        using var closing = cancellationToken.UnsafeRegister(static serving => ((ResourceServing)serving!).Close(), this);
        try
        {
            while (!_isClosing)
            {
                var failure = await ServeAsync(cancellationToken).ConfigureAwait(false);
                if (_isClosing) return;
                if (reconnect.OnFailed(options.TimeProvider.GetElapsedTime(started), failure.Reason) is not { } pause) throw failure;
                if (_run is { End: null } && pause > options.ReconnectDelayMin) pause = options.ReconnectDelayMin;   // Retry quickly, because the lease is running out.
                options.ConnectionChanged?.Invoke(new ConnectionState(false, failure, pause));
                await Task.Delay(pause, options.TimeProvider, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        finally
        {
            _run?.Stop();
            if (_run is { } last) await last.Life.ConfigureAwait(false);
        }
    }

    public void Dispose() => _run?.Dispose();

    private void Close()
    {
        _isClosing = true;
        _run?.Close();
        Tell();
    }

    private void Tell() => _news.Writer.TryWrite(true);

    /// <summary>Runs one call, starting with the offer, and returns the reason why it ended.</summary>
    private async Task<MembershipException> ServeAsync(CancellationToken closing)
    {
        using var call = service.Serve(cancellationToken: CancellationToken.None);
        using var ends = new CancellationTokenSource();
        var reading = ReadAsync(call);
        var writing = WriteAsync(call.RequestStream, ends.Token);
        var givingUp = GiveUpAsync(closing, ends.Token);
        await Task.WhenAny(reading, givingUp).ConfigureAwait(false);
        await ends.CancelAsync().ConfigureAwait(false);
        call.Dispose();
        await Task.WhenAll(writing, givingUp).ConfigureAwait(false);
        return await reading.ConfigureAwait(false);
    }

    /// <summary>Completes if the daemon does not end the call within the call timeout after the resource was released at shutdown.</summary>
    private async Task GiveUpAsync(CancellationToken closing, CancellationToken ends)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(closing, ends);
        await Task.Delay(Timeout.InfiniteTimeSpan, options.TimeProvider, either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_run is { } last) await last.Life.WaitAsync(ends).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.Delay(options.CallTimeout, options.TimeProvider, ends).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task<MembershipException> ReadAsync(AsyncDuplexStreamingCall<ServeRequest, ServeResponse> call)
    {
        try
        {
            await call.ResponseHeadersAsync.ConfigureAwait(false);
            reconnect.OnConnected();
            options.ConnectionChanged?.Invoke(new ConnectionState(true, null, TimeSpan.Zero));
            while (await call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false)) Take(call.ResponseStream.Current);
            return new MembershipException(MembershipReason.Unavailable, $"{_operation}: the daemon ended the call.");
        }
        catch (RpcException broken)
        {
            return MembershipException.From(broken, _operation);
        }
    }

    private void Take(ServeResponse told)
    {
        var current = _run;
        switch (told.MessageCase)
        {
            case ServeResponse.MessageOneofCase.Start when told.Start.Hold != current?.Hold:
                current?.Stop();
                _run = new ConsumerRun(new FailoverHold(name, told.Start.Hold), run, EndAsync(current), Tell, options.TimeProvider);
                if (_isClosing) _run.Close();
                Tell();
                break;
            case ServeResponse.MessageOneofCase.Time when told.Time.Hold == current?.Hold && current.End is null:
                current.Extend(told.Time);
                _askPause = AskPace.Of(TimeSpan.FromMilliseconds(told.Time.RunMs));
                break;
            case ServeResponse.MessageOneofCase.Stop when told.Stop.Hold == current?.Hold && current.End is null:
                current.Stop();
                break;
            default: break;   // A response for a run that has ended, or an unknown one from a newer daemon.
        }
    }

    private static async Task EndAsync(ConsumerRun? earlier)
    {
        if (earlier is null) return;
        await earlier.Life.ConfigureAwait(false);
        earlier.Dispose();
    }

    private async Task WriteAsync(IClientStreamWriter<ServeRequest> requests, CancellationToken ends)
    {
        try
        {
            var begun = _run is { IsTold: false } still ? still.Hold : 0;
            await requests.WriteAsync(new ServeRequest { Offer = new ServeOffer { Name = name, Hold = begun } }, CancellationToken.None).ConfigureAwait(false);
            while (!ends.IsCancellationRequested)
            {
                var current = _run is { IsTold: false } untold ? untold : null;
                if (current is { HasBegun: true } && current.Hold != begun)
                {
                    begun = current.Hold;
                    await requests.WriteAsync(new ServeRequest { Started = new ServeStarted { Hold = begun } }, CancellationToken.None).ConfigureAwait(false);
                }

                if (current?.End is { } end)
                {
                    await requests.WriteAsync(new ServeRequest { Ended = end }, CancellationToken.None).ConfigureAwait(false);
                    current.IsTold = true;
                    continue;
                }

                if (current is { IsNext: true })
                {
                    var ask = new ServeAsk { Hold = current.Hold, Sent = (ulong)options.TimeProvider.GetTimestamp() };
                    await requests.WriteAsync(new ServeRequest { Ask = ask }, CancellationToken.None).ConfigureAwait(false);
                }
                else if (current is null && _isClosing)
                {
                    await requests.CompleteAsync().ConfigureAwait(false);
                    return;
                }

                if (_nextNews.IsCompleted) _nextNews = _news.Reader.ReadAsync(CancellationToken.None).AsTask();
                await _nextNews.WaitAsync(current is null ? Timeout.InfiniteTimeSpan : _askPause, options.TimeProvider, ends).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        catch (Exception ended) when (CallEnd.IsSeenIn(ended))
        {
            // The reader gets the call's status and reports it.
        }
    }
}
