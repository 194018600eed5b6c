using System.Threading.Channels;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client;

/// <summary>
/// Serves one consumer resource. Keeps a call to the daemon open, and runs the application's method whenever the daemon starts the
/// resource.
/// </summary>
/// <remarks>
/// Requests are derived from the run's state, not from events, so that they are sent again on the next call if one is lost.
/// </remarks>
internal sealed class ConsumerResourceSession(
    ResourceService.ResourceServiceClient service,
    MembershipClientOptions options,
    ReconnectPolicy reconnect,
    string name,
    Func<FailoverHold, CancellationToken, Task> run) : IDisposable
{
    private readonly string _operation = $"Serving {name}";
    private readonly Channel<bool> _stateChanged = Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite, SingleReader = true });
    private volatile ConsumerResourceRun? _latestRun;   // The latest run. Only the reader replaces it.
    private volatile bool _isClosing;
    // Kept across calls, because an abandoned read would consume the next call's signal.
    private Task _nextStateChange = Task.CompletedTask;
    private TimeSpan _renewalInterval = LeaseRenewalInterval.Minimum;

    /// <summary>
    /// Serves until canceled or until a failure that a retry cannot fix. Completes only after the application's method has ended.
    /// </summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var started = options.TimeProvider.GetTimestamp();
        using var closing = cancellationToken.UnsafeRegister(static serving => ((ConsumerResourceSession)serving!).Close(), this);
        try
        {
            while (!_isClosing)
            {
                var failure = await ServeAsync(cancellationToken).ConfigureAwait(false);
                if (_isClosing) return;
                if (reconnect.OnFailed(options.TimeProvider.GetElapsedTime(started), failure.Reason) is not { } pause) throw failure;
                // Retry quickly, because the lease is running out.
                if (_latestRun is { Outcome: null } && pause > options.ReconnectDelayMin) pause = options.ReconnectDelayMin;
                options.ConnectionChanged?.Invoke(new ConnectionState(false, failure, pause));
                await Task.Delay(pause, options.TimeProvider, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        finally
        {
            _latestRun?.CancelForStopRequest();
            if (_latestRun is { } last) await last.Completion.ConfigureAwait(false);
        }
    }

    public void Dispose() => _latestRun?.Dispose();

    private void Close()
    {
        _isClosing = true;
        _latestRun?.CancelForShutdown();
        SignalWriter();
    }

    private void SignalWriter() => _stateChanged.Writer.TryWrite(true);

    /// <summary>Runs one call, starting with the offer, and returns the reason why it ended.</summary>
    private async Task<MembershipException> ServeAsync(CancellationToken closing)
    {
        using var call = service.Serve(cancellationToken: CancellationToken.None);
        using var ends = new CancellationTokenSource();
        var reading = ReadAsync(call);
        var writing = WriteAsync(call.RequestStream, ends.Token);
        var givingUp = WaitForShutdownTimeoutAsync(closing, ends.Token);
        await Task.WhenAny(reading, givingUp).ConfigureAwait(false);
        await ends.CancelAsync().ConfigureAwait(false);
        call.Dispose();
        await Task.WhenAll(writing, givingUp).ConfigureAwait(false);
        return await reading.ConfigureAwait(false);
    }

    /// <summary>
    /// Completes if the daemon does not end the call within the call timeout after the resource was released at shutdown.
    /// </summary>
    private async Task WaitForShutdownTimeoutAsync(CancellationToken closing, CancellationToken ends)
    {
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(closing, ends);
        await Task.Delay(Timeout.InfiniteTimeSpan, options.TimeProvider, linked.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_latestRun is { } last) await last.Completion.WaitAsync(ends).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.Delay(options.CallTimeout, options.TimeProvider, ends).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task<MembershipException> ReadAsync(AsyncDuplexStreamingCall<ServeRequest, ServeResponse> call)
    {
        try
        {
            await call.ResponseHeadersAsync.ConfigureAwait(false);
            reconnect.OnConnected();
            options.ConnectionChanged?.Invoke(new ConnectionState(true, null, TimeSpan.Zero));
            while (await call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
                HandleResponse(call.ResponseStream.Current);
            return new MembershipException(MembershipReason.Unavailable, $"{_operation}: the daemon ended the call.");
        }
        catch (RpcException broken)
        {
            return MembershipException.From(broken, _operation);
        }
    }

    private void HandleResponse(ServeResponse response)
    {
        var current = _latestRun;
        switch (response.MessageCase)
        {
            case ServeResponse.MessageOneofCase.Start when response.Start.Hold != current?.FencingToken:
                current?.CancelForStopRequest();
                _latestRun = new ConsumerResourceRun(
                    new FailoverHold(name, response.Start.Hold), run, FinishPreviousRunAsync(current), SignalWriter, options.TimeProvider);
                if (_isClosing) _latestRun.CancelForShutdown();
                SignalWriter();
                break;
            case ServeResponse.MessageOneofCase.Time when response.Time.Hold == current?.FencingToken && current.Outcome is null:
                current.RenewLease(response.Time);
                _renewalInterval = LeaseRenewalInterval.ForLease(TimeSpan.FromMilliseconds(response.Time.RunMs));
                break;
            case ServeResponse.MessageOneofCase.Stop when response.Stop.Hold == current?.FencingToken && current.Outcome is null:
                current.CancelForStopRequest();
                break;
            default: break;   // A response for a run that has ended, or an unknown one from a newer daemon.
        }
    }

    private static async Task FinishPreviousRunAsync(ConsumerResourceRun? earlier)
    {
        if (earlier is null) return;
        await earlier.Completion.ConfigureAwait(false);
        earlier.Dispose();
    }

    private async Task WriteAsync(IClientStreamWriter<ServeRequest> requests, CancellationToken ends)
    {
        try
        {
            var begun = _latestRun is { IsOutcomeReported: false } still ? still.FencingToken : 0;
            await requests.WriteAsync(new ServeRequest { Offer = new ServeOffer { Name = name, Hold = begun } }, CancellationToken.None)
                .ConfigureAwait(false);
            while (!ends.IsCancellationRequested)
            {
                var current = _latestRun is { IsOutcomeReported: false } unreported ? unreported : null;
                if (current is { HasBegun: true } && current.FencingToken != begun)
                {
                    begun = current.FencingToken;
                    await requests.WriteAsync(new ServeRequest { Started = new ServeStarted { Hold = begun } }, CancellationToken.None)
                        .ConfigureAwait(false);
                }

                if (current?.Outcome is { } end)
                {
                    await requests.WriteAsync(new ServeRequest { Ended = end }, CancellationToken.None).ConfigureAwait(false);
                    current.IsOutcomeReported = true;
                    continue;
                }

                if (current is { IsReadyToStart: true })
                {
                    var ask = new ServeAsk { Hold = current.FencingToken, Sent = (ulong)options.TimeProvider.GetTimestamp() };
                    await requests.WriteAsync(new ServeRequest { Ask = ask }, CancellationToken.None).ConfigureAwait(false);
                }
                else if (current is null && _isClosing)
                {
                    await requests.CompleteAsync().ConfigureAwait(false);
                    return;
                }

                if (_nextStateChange.IsCompleted) _nextStateChange = _stateChanged.Reader.ReadAsync(CancellationToken.None).AsTask();
                await _nextStateChange.WaitAsync(current is null ? Timeout.InfiniteTimeSpan : _renewalInterval, options.TimeProvider, ends)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        catch (Exception ended) when (CallTermination.IsIndicatedBy(ended))
        {
            // The reader gets the call's status and reports it.
        }
    }
}
