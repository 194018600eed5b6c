using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Threading.Channels;
using Membership.Client;

namespace Membership.Cli.Demo;

/// <summary>
/// Sends requests to the demo service at a fixed rate, as many independent users would. Each request uses a new connection and does not
/// wait for the previous one.
/// </summary>
internal sealed class DemoServiceClient(IPEndPoint address, ChannelWriter<DemoEvent> events, TimeProvider time)
{
    private const int PendingRequestsMax = 400;
    private const int ResponseBytesMax = 1024;
    private static readonly TimeSpan RequestInterval = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(2);
    private static readonly byte[] Request = Encoding.ASCII.GetBytes("GET / HTTP/1.1\r\nHost: demo\r\n\r\n");

    /// <summary>Sends requests until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var pending = new List<Task>();
        using var timer = new PeriodicTimer(RequestInterval, time);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken))
            {
                pending.RemoveAll(request => request.IsCompletedSuccessfully);
                if (pending.Find(request => request.IsFaulted) is { } failed) await failed;
                if (pending.Count < PendingRequestsMax) pending.Add(SendAndReportAsync(cancellationToken).IgnoreFailureIfAbandoned());
            }
        }
        catch (OperationCanceledException)
        {
            // The pending requests are cancelled as well.
            await Task.WhenAll(pending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task SendAndReportAsync(CancellationToken cancellationToken)
    {
        var sentAt = time.GetTimestamp();
        var responder = await SendRequestAsync(cancellationToken);
        cancellationToken.ThrowIfCancellationRequested(); // A cancelled request has an unknown outcome and must not count as failed.
        await events.WriteAsync(
            new DemoEvent.RequestCompleted(new RequestResult(sentAt, time.GetTimestamp(), responder)), cancellationToken);
    }

    private async Task<DemoServiceInstance?> SendRequestAsync(CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(RequestTimeout, time);
        using var linkedSource = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        using var connection = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await connection.ConnectAsync(address, linkedSource.Token);
            await connection.SendAsync(Request, linkedSource.Token);
            var response = new byte[ResponseBytesMax];
            var length = 0;
            while (length < response.Length
                && await connection.ReceiveAsync(response.AsMemory(length), linkedSource.Token) is > 0 and var read)
                length += read;
            return DemoServiceInstance.TryParse(Encoding.ASCII.GetString(response, 0, length).TrimEnd().Split('\n')[^1]);
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException)
        {
            return null;
        }
    }
}
