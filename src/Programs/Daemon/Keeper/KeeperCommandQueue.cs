using System.Threading.Channels;
using Membership.KeeperContract;

namespace Membership.Daemon.Keeper;

/// <summary>Carries commands from the ring thread to the keeper's current connection, and never blocks that thread.</summary>
internal sealed class KeeperCommandQueue
{
    /// <summary>
    /// Far above the number of resources. On overflow the queue completes, so the daemon reconnects and resynchronizes the full state.
    /// </summary>
    private const int Capacity = 4096;

    private Channel<KeeperCommand> _commands = Create();

    /// <summary>
    /// Replaces the queue with an empty one and returns its reader. Call this for each new connection, before the ring thread learns of
    /// the connection.
    /// </summary>
    public ChannelReader<KeeperCommand> Reset()
    {
        var next = Create();
        Interlocked.Exchange(ref _commands, next).Writer.TryComplete();
        return next.Reader;
    }

    /// <summary>Called on the ring thread.</summary>
    public void Enqueue(KeeperCommand command)
    {
        var commands = Volatile.Read(ref _commands).Writer;
        if (!commands.TryWrite(command)) commands.TryComplete();
    }

    private static Channel<KeeperCommand> Create() =>
        Channel.CreateBounded<KeeperCommand>(new BoundedChannelOptions(Capacity) { SingleReader = true, SingleWriter = true });
}
