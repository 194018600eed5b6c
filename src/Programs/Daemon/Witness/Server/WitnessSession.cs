using System.Threading.Channels;
using Membership.Witness;

namespace Membership.Daemon.Witness.Server;

/// <summary>One node's session, shared between the gRPC service and the witness loop.</summary>
internal sealed class WitnessSession(ulong id, string cluster, string nodeName, WitnessSessionHello hello)
{
    /// <summary>The number of responses queued for a slow node. Older ones are dropped, because the newest supersedes them.</summary>
    private const int QueuedResponsesMax = 4;

    private readonly Channel<WitnessSessionResponse> _responses = Channel.CreateBounded<WitnessSessionResponse>(
        new BoundedChannelOptions(QueuedResponsesMax) { FullMode = BoundedChannelFullMode.DropOldest, SingleReader = true });

    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The session's id, never reused within this process.</summary>
    public ulong Id { get; } = id;

    /// <summary>The name of the node's cluster.</summary>
    public string Cluster { get; } = cluster;

    /// <summary>The node's configured name.</summary>
    public string NodeName { get; } = nodeName;

    /// <summary>The hello message that started the session.</summary>
    public WitnessSessionHello Hello { get; } = hello;

    /// <summary>The responses waiting to be sent to the node.</summary>
    public ChannelReader<WitnessSessionResponse> Responses => _responses.Reader;

    /// <summary>Completes when the witness has ended the session.</summary>
    public Task Ended => _ended.Task;

    /// <summary>The reason that the witness ended the session; null while it is active.</summary>
    public string? EndReason { get; private set; }

    /// <summary>Queues a response for the node. Called by the witness loop.</summary>
    public void Respond(WitnessSessionResponse response) => _responses.Writer.TryWrite(response);

    /// <summary>Ends the session. Called by the witness loop.</summary>
    public void End(string reason)
    {
        EndReason ??= reason;
        _ended.TrySetResult();
    }
}
