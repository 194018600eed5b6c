using Grpc.Core;

namespace Membership.Client;

/// <summary>
/// Reads a server stream and reopens it after a lost connection. The caller's cursor determines where the new stream resumes.
/// </summary>
internal sealed class ReconnectingStreamReader<TResponse>(
    string operation,
    MembershipClientOptions options,
    ReconnectPolicy reconnect,
    Func<CancellationToken, AsyncServerStreamingCall<TResponse>> open)
    : IDisposable
{
    private readonly long _startedAt = options.TimeProvider.GetTimestamp();
    private AsyncServerStreamingCall<TResponse>? _call;
    private bool _isConnected;

    /// <summary>Returns the daemon's next response, reconnecting if necessary.</summary>
    public async Task<TResponse> ReadAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            if (await TryReadAsync(null, cancellationToken).ConfigureAwait(false) is { } response) return response;
        }
    }

    /// <summary>Returns the next response, or null after the backoff for a failed connection. The next call then reconnects.</summary>
    /// <param name="silence">If this task completes first, the stream is closed and the result is null too.</param>
    /// <param name="cancellationToken">Ends the stream.</param>
    public async ValueTask<TResponse?> TryReadAsync(Task? silence, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        MembershipException failure;
        try
        {
            _call ??= open(cancellationToken);
            var next = _call.ResponseStream.MoveNext(CancellationToken.None);
            if (silence is not null && await Task.WhenAny(next, silence).ConfigureAwait(false) != next)
            {
                _ = next.IgnoreFailureIfAbandoned();
                _call.Dispose();
                _call = null;
                return default;
            }

            if (await next.ConfigureAwait(false))
            {
                MarkConnected();
                return _call.ResponseStream.Current;
            }
            failure = new MembershipException(MembershipReason.Unavailable, $"{operation}: the daemon ended the stream.");
        }
        catch (RpcException broken)
        {
            cancellationToken.ThrowIfCancellationRequested();
            failure = MembershipException.From(broken, operation);
        }
        await WaitBeforeRetryAsync(failure, cancellationToken).ConfigureAwait(false);
        return default;
    }

    public void Dispose() => _call?.Dispose();

    private async Task WaitBeforeRetryAsync(MembershipException failure, CancellationToken cancellationToken)
    {
        _call?.Dispose();
        _call = null;
        _isConnected = false;
        var now = options.TimeProvider.GetElapsedTime(_startedAt);
        if (reconnect.OnFailed(now, failure.Reason) is not { } pause) throw failure;
        options.ConnectionChanged?.Invoke(new ConnectionState(false, failure, pause));
        await Task.Delay(pause, options.TimeProvider, cancellationToken).ConfigureAwait(false);
    }

    private void MarkConnected()
    {
        if (_isConnected) return;
        _isConnected = true;
        reconnect.OnConnected();
        options.ConnectionChanged?.Invoke(new ConnectionState(true, null, TimeSpan.Zero));
    }
}
