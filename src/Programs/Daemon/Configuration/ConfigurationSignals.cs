using System.Threading.Channels;

namespace Membership.Daemon.Configuration;

/// <summary>
/// Wakes the loops that reload and apply the configuration. Callable from any thread and never blocks. Repeated signals are coalesced.
/// </summary>
internal sealed class ConfigurationSignals
{
    private readonly Channel<bool> _reloadRequests = CreateCoalescingChannel();
    private readonly Channel<bool> _changes = CreateCoalescingChannel();

    /// <summary>Signals that this node should reload its files.</summary>
    public ChannelReader<bool> ReloadRequests => _reloadRequests.Reader;

    /// <summary>Signals a change of the cluster's configuration, of a member's file or of the view.</summary>
    public ChannelReader<bool> Changes => _changes.Reader;

    /// <summary>Requests a reload, because of SIGHUP or an operator's cluster-wide reload command.</summary>
    public void RequestReload() => _reloadRequests.Writer.TryWrite(true);

    public void NotifyChanged() => _changes.Writer.TryWrite(true);

    private static Channel<bool> CreateCoalescingChannel() =>
        Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
}
