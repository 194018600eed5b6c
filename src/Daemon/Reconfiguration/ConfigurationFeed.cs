using System.Threading.Channels;

namespace Membership.Daemon.Reconfiguration;

/// <summary>Wakes the loops that reload and apply the configuration. Callable from any thread and never blocks. Repeated signals are coalesced.</summary>
internal sealed class ConfigurationFeed
{
    private readonly Channel<bool> _reads = OfOne();
    private readonly Channel<bool> _changes = OfOne();

    /// <summary>Signals that this node should reload its files.</summary>
    public ChannelReader<bool> Reads => _reads.Reader;

    /// <summary>Signals a change of the cluster's configuration, of a member's file or of the view.</summary>
    public ChannelReader<bool> Changes => _changes.Reader;

    /// <summary>Requests a reload, because of SIGHUP or an operator's cluster-wide reload command.</summary>
    public void AskToRead() => _reads.Writer.TryWrite(true);

    public void Changed() => _changes.Writer.TryWrite(true);

    private static Channel<bool> OfOne() => Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
}
