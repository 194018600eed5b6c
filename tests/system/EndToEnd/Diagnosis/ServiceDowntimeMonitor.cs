using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Membership.Namespaces;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>A client that polls the service every 100 ms, and tracks which host responded last and the longest downtime.</summary>
internal sealed class ServiceDowntimeMonitor : IAsyncDisposable
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromMilliseconds(500);

    private readonly NetworkNamespace _network;
    private readonly IPEndPoint _service;
    private readonly CancellationTokenSource _stop = new();
    private readonly Lock _lock = new();
    private readonly Task _polling;
    private (string Name, long At) _lastResponse = ("", Stopwatch.GetTimestamp());
    private long _lastAnsweredRequestSentAt;
    private TimeSpan _longestDowntime;

    /// <summary>Starts polling immediately.</summary>
    public ServiceDowntimeMonitor(NetworkNamespace network, IPEndPoint service)
    {
        (_network, _service) = (network, service);
        _polling = Task.Run(PollAsync);
    }

    /// <summary>The name of the host that is serving requests, or null if there was no response within the last second.</summary>
    public string? RespondingHost
    {
        get
        {
            lock (_lock) return Stopwatch.GetElapsedTime(_lastResponse.At) < RequestTimeout * 2 ? _lastResponse.Name : null;
        }
    }

    /// <summary>True if the service has answered a request that was sent after a <see cref="Stopwatch"/> timestamp.</summary>
    public bool HasAnsweredRequestSince(long timestamp)
    {
        lock (_lock) return _lastAnsweredRequestSentAt > timestamp;
    }

    /// <summary>Returns the longest gap between two responses since the previous call, and resets it.</summary>
    public TimeSpan TakeLongestDowntime()
    {
        lock (_lock)
        {
            var longest = _longestDowntime;
            _longestDowntime = TimeSpan.Zero;
            return longest;
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _polling;
        _stop.Dispose();
    }

    private async Task PollAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            var sentAt = Stopwatch.GetTimestamp();
            if (await RequestAsync() is { Length: > 0 } name)
            {
                lock (_lock)
                {
                    var downtime = Stopwatch.GetElapsedTime(_lastResponse.At);
                    if (downtime > _longestDowntime) _longestDowntime = downtime;
                    _lastResponse = (name, Stopwatch.GetTimestamp());
                    _lastAnsweredRequestSentAt = sentAt;
                }
            }

            await Task.Delay(PollInterval, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Sends one request. Returns the name of the responding host, or null on a timeout or connection error.</summary>
    private async Task<string?> RequestAsync()
    {
        using var socket = _network.OpenSocket(SocketType.Stream, ProtocolType.Tcp);
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
        timeout.CancelAfter(RequestTimeout);
        var response = new byte[16];
        try
        {
            await socket.ConnectAsync(_service, timeout.Token);
            return Encoding.ASCII.GetString(response, 0, await socket.ReceiveAsync(response, timeout.Token)).Trim();
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            return null;
        }
    }
}
