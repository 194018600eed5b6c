using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace Membership.Bench.Failover;

/// <summary>A client that requests a page from the virtual IP until it gets one.</summary>
/// <remarks>
/// Each request has its own connection and does not wait for the earlier ones, so a request that hangs does not delay the measurement.
/// </remarks>
internal sealed class WebClientProbe(FailoverTestBed bed)
{
    private static readonly TimeSpan RequestInterval = TimeSpan.FromMilliseconds(10), RequestTimeout = TimeSpan.FromMilliseconds(500);
    private static readonly byte[] Request = "GET / HTTP/1.0\r\n\r\n"u8.ToArray(), Success = "HTTP/1.1 200"u8.ToArray();

    private readonly IPEndPoint _server = new(IPAddress.Parse(bed.VirtualIps[0]), WebServer.Port);

    /// <summary>Returns the <see cref="Stopwatch"/> timestamp of the first response with status 200.</summary>
    /// <exception cref="TimeoutException">No request was served within the time limit.</exception>
    public async Task<long> WaitForResponseAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var served = new TaskCompletionSource<long>();
        List<Task> requests = [];
        var started = Stopwatch.GetTimestamp();
        bed.Network.RunInNamespace(FailoverTestBed.ClientHost, () =>
        {
            while (!served.Task.IsCompleted && Stopwatch.GetElapsedTime(started) < timeout && !cancellationToken.IsCancellationRequested)
            {
                requests.Add(RequestAsync(served));
                Thread.Sleep(RequestInterval);
            }
        });
        await Task.WhenAll(requests);
        cancellationToken.ThrowIfCancellationRequested();
        return served.Task.IsCompleted
            ? await served.Task
            : throw new TimeoutException($"timed out after {timeout.TotalSeconds:0} s waiting for a response from {_server}");
    }

    private async Task RequestAsync(TaskCompletionSource<long> served)
    {
        // The socket is created before the first await, and so in the client's namespace.
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        using var limit = new CancellationTokenSource(RequestTimeout);
        try
        {
            await socket.ConnectAsync(_server, limit.Token);
            await using var stream = new NetworkStream(socket);
            await stream.WriteAsync(Request, limit.Token);
            var status = new byte[Success.Length];
            await stream.ReadExactlyAsync(status, limit.Token);
            if (status.AsSpan().SequenceEqual(Success)) served.TrySetResult(Stopwatch.GetTimestamp());
        }
        catch (Exception unserved) when (unserved is SocketException or IOException or OperationCanceledException)
        {
            // This is the outage that is being measured.
        }
    }
}
