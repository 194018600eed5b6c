using System.Threading.Channels;
using Membership.V1;

namespace Membership.Requests;

/// <summary>A client that offers to serve a resource. Each instance represents one call of <c>ResourceService.Serve</c>.</summary>
/// <param name="name">The name of the resource.</param>
public sealed class ResourceServingClient(string name)
{
    /// <summary>
    /// The capacity of the response queue. On overflow the client's call ends, and its resource expires with its granted time unless the
    /// client reconnects.
    /// </summary>
    private const int ResponseQueueCapacity = 64;

    private readonly Channel<ServeResponse> _responses = Channel.CreateBounded<ServeResponse>(
        new BoundedChannelOptions(ResponseQueueCapacity) { SingleReader = true });

    /// <summary>The name of the resource that the client offers to serve.</summary>
    public string ResourceName { get; } = name;

    /// <summary>The responses for the client, in order. The channel completes if the client stops reading.</summary>
    public ChannelReader<ServeResponse> Responses => _responses.Reader;

    /// <summary>Queues a response for the client, or ends the call if the queue is full. Never blocks.</summary>
    public void Send(ServeResponse response)
    {
        if (!_responses.Writer.TryWrite(response)) _responses.Writer.TryComplete();
    }

    /// <summary>Completes the response stream.</summary>
    public void CompleteResponses() => _responses.Writer.TryComplete();
}
