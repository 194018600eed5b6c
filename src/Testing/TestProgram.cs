using System.Threading.Channels;
using Membership.Daemon.Locks;
using Membership.V1;

namespace Membership.Testing;

/// <summary>Queues the lock responses for one test client until its call sends them.</summary>
internal sealed class TestProgram : LockProgram
{
    private readonly Channel<HoldResponse> _answers = Channel.CreateUnbounded<HoldResponse>(new UnboundedChannelOptions { SingleReader = true });

    /// <summary>The responses in order. The channel completes when the session ends.</summary>
    public ChannelReader<HoldResponse> Answers => _answers.Reader;

    protected override void Add(HoldResponse answer) => _answers.Writer.TryWrite(answer);

    protected override void OnEnd(string why) => _answers.Writer.TryComplete();
}
