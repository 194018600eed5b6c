using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Threading.Channels;
using Membership.Client;

namespace Membership.Cli.Demo;

/// <summary>Sends requests to the demo service at a fixed rate, as many independent users would. Each request uses a new connection and does not wait for the previous one.</summary>
internal sealed class ServiceClient(IPEndPoint address, ChannelWriter<DemoEvent> events, TimeProvider time)
{
    private const int OpenMax = 400;
    private const int AnswerBytesMax = 1024;
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);
    private static readonly byte[] Request = Encoding.ASCII.GetBytes("GET / HTTP/1.1\r\nHost: demo\r\n\r\n");

    /// <summary>Sends requests until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var open = new List<Task>();
        using var timer = new PeriodicTimer(Pace, time);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken))
            {
                open.RemoveAll(question => question.IsCompletedSuccessfully);
                if (open.Find(question => question.IsFaulted) is { } failed) await failed;
                if (open.Count < OpenMax) open.Add(AskAsync(cancellationToken).MayBeAbandoned());
            }
        }
        catch (OperationCanceledException)
        {
            await Task.WhenAll(open).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // The pending requests are cancelled as well.
        }
    }

    private async Task AskAsync(CancellationToken cancellationToken)
    {
        var asked = time.GetTimestamp();
        var by = await AnswerAsync(cancellationToken);
        cancellationToken.ThrowIfCancellationRequested(); // A cancelled request has an unknown outcome and must not count as failed.
        await events.WriteAsync(new DemoEvent.Answered(new Answer(asked, time.GetTimestamp(), by)), cancellationToken);
    }

    private async Task<ServiceStart?> AnswerAsync(CancellationToken cancellationToken)
    {
        using var limit = new CancellationTokenSource(Patience, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellationToken);
        using var connection = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await connection.ConnectAsync(address, either.Token);
            await connection.SendAsync(Request, either.Token);
            var answer = new byte[AnswerBytesMax];
            var length = 0;
            while (length < answer.Length && await connection.ReceiveAsync(answer.AsMemory(length), either.Token) is > 0 and var read) length += read;
            return ServiceStart.TryParse(Encoding.ASCII.GetString(answer, 0, length).TrimEnd().Split('\n')[^1]);
        }
        catch (Exception nobody) when (nobody is SocketException or OperationCanceledException)
        {
            return null;
        }
    }
}
