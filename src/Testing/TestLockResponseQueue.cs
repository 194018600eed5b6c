using System.Threading.Channels;
using Membership.Requests;
using Membership.V1;

namespace Membership.Testing;

/// <summary>Queues the lock responses for one test client until its call sends them.</summary>
internal sealed class TestLockResponseQueue : LockClientSession
{
    private readonly Channel<HoldResponse> _responses = Channel.CreateUnbounded<HoldResponse>(
        new UnboundedChannelOptions { SingleReader = true });

    /// <summary>The responses in order. The channel completes when the session ends.</summary>
    public ChannelReader<HoldResponse> Responses => _responses.Reader;

    protected override void Enqueue(HoldResponse response) => _responses.Writer.TryWrite(response);

    protected override void OnEnd(string reason) => _responses.Writer.TryComplete();
}
