using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Membership.Namespaces;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>A client that polls the service every 100 ms, and tracks which host responded last and the longest downtime.</summary>
internal sealed class ServiceClient : IAsyncDisposable
{
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan Patience = TimeSpan.FromMilliseconds(500);

    private readonly VirtualNetwork _network;
    private readonly IPEndPoint _service;
    private readonly CancellationTokenSource _over = new();
    private readonly Lock _lock = new();
    private readonly Task _asking;
    private (string Name, long At) _last = ("", Stopwatch.GetTimestamp());
    private TimeSpan _longest;

    /// <summary>Starts polling immediately.</summary>
    public ServiceClient(VirtualNetwork network, IPEndPoint service)
    {
        (_network, _service) = (network, service);
        _asking = Task.Run(AskAsync);
    }

    /// <summary>The name of the host that is serving requests, or null if there was no response within the last second.</summary>
    public string? Answers
    {
        get
        {
            lock (_lock) return Stopwatch.GetElapsedTime(_last.At) < Patience * 2 ? _last.Name : null;
        }
    }

    /// <summary>Returns the longest gap between two responses since the previous call, and resets it.</summary>
    public TimeSpan TakeLongestSilence()
    {
        lock (_lock)
        {
            var longest = _longest;
            _longest = TimeSpan.Zero;
            return longest;
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _over.CancelAsync();
        await _asking;
        _over.Dispose();
    }

    private async Task AskAsync()
    {
        while (!_over.IsCancellationRequested)
        {
            if (await AnswerAsync() is { Length: > 0 } name)
            {
                lock (_lock)
                {
                    var silence = Stopwatch.GetElapsedTime(_last.At);
                    if (silence > _longest) _longest = silence;
                    _last = (name, Stopwatch.GetTimestamp());
                }
            }

            await Task.Delay(Pace, _over.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Sends one request. Returns the name of the responding host, or null on a timeout or connection error.</summary>
    private async Task<string?> AnswerAsync()
    {
        using var socket = _network.OpenSocket(VirtualNetwork.StrangerFirst, SocketType.Stream, ProtocolType.Tcp);
        using var late = CancellationTokenSource.CreateLinkedTokenSource(_over.Token);
        late.CancelAfter(Patience);
        var answer = new byte[16];
        try
        {
            await socket.ConnectAsync(_service, late.Token);
            return Encoding.ASCII.GetString(answer, 0, await socket.ReceiveAsync(answer, late.Token)).Trim();
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            return null;
        }
    }
}
