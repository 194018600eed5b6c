using System.Threading.Channels;
using Google.Protobuf;
using Membership.Daemon.Ring;
using Membership.Links;
using Membership.V1;

namespace Membership.Daemon.Reports;

/// <summary>Exchanges single messages with the other members' daemons. Delivery is not guaranteed. Thread-safe.</summary>
internal sealed class MemberMessages(NodeId self)
{
    /// <summary>The number of messages that can wait in each direction. Further ones are dropped.</summary>
    private const int QueuedMax = 256;

    private readonly Channel<(NodeId From, byte[] Bytes)> _received = Channel.CreateBounded<(NodeId, byte[])>(QueuedMax);
    private readonly Channel<MemberMessage> _posted = Channel.CreateBounded<MemberMessage>(QueuedMax);

    /// <summary>Raised with each message of another member for this node. A handler must not block.</summary>
    public event Action<NodeId, MemberMessage>? Received;

    /// <summary>Sends a message. Returns false if the ring is forming, or a member's release is too old for it.</summary>
    /// <exception cref="RingStoppedException">The ring thread has ended.</exception>
    public static Task<bool> SendAsync(RingHost host, MemberMessage message, CancellationToken cancellationToken)
    {
        var bytes = message.ToByteArray();
        return host.InvokeAsync(loop => loop.Node.SendToHosts(loop.Now, bytes, loop), cancellationToken);
    }

    /// <summary>Queues a message whose sender could do nothing about a refusal.</summary>
    public void Post(MemberMessage message) => _posted.Writer.TryWrite(message);

    /// <summary>Queues a message for parsing. Called on the ring thread.</summary>
    public void Receive(NodeId from, ReadOnlySpan<byte> message)
    {
        if (from != self) _received.Writer.TryWrite((from, message.ToArray()));
    }

    /// <summary>Returns the module that sends the posted messages and dispatches the received ones.</summary>
    public IDaemonModule CreateModule(RingHost host) => new Module(this, host);

    private static async Task RunUntilStoppedAsync(Task loop)
    {
        try
        {
            await loop;
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping.
        }
    }

    private async Task SendPostedAsync(RingHost host, CancellationToken cancellationToken)
    {
        while (true) await SendAsync(host, await _posted.Reader.ReadAsync(cancellationToken), cancellationToken);
    }

    private async Task DispatchAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var (from, bytes) = await _received.Reader.ReadAsync(cancellationToken);
            if (TryParse(bytes) is { } message && (message.To == 0 || message.To == self.Value)) Received?.Invoke(from, message);
        }
    }

    private static MemberMessage? TryParse(byte[] bytes)
    {
        try
        {
            return MemberMessage.Parser.ParseFrom(bytes);
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }

    private sealed class Module(MemberMessages messages, RingHost host) : IDaemonModule
    {
        public IEnumerable<Task> Start(CancellationToken cancellationToken) =>
        [
            RunUntilStoppedAsync(messages.SendPostedAsync(host, cancellationToken)),
            RunUntilStoppedAsync(messages.DispatchAsync(cancellationToken)),
        ];
    }
}
