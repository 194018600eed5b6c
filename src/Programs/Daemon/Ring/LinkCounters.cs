using Membership.Links;

namespace Membership.Daemon.Ring;

/// <summary>The socket statistics of one link since the daemon started. Written only by the ring thread.</summary>
internal sealed class LinkCounters(LinkId link)
{
    /// <summary>The link to which these counters belong.</summary>
    public LinkId Link { get; } = link;

    /// <summary>True while the link's address is bound.</summary>
    public bool IsBound { get; internal set; }

    /// <summary>The number of datagrams received, counted after splitting coalesced (GRO) messages.</summary>
    public long DatagramsReceived { get; internal set; }

    /// <summary>The number of bytes received on the link.</summary>
    public long BytesReceived { get; internal set; }

    /// <summary>The number of receive system calls that returned data.</summary>
    public long ReceiveCalls { get; internal set; }

    /// <summary>The number of datagrams that the kernel accepted for sending.</summary>
    public long DatagramsSent { get; internal set; }

    /// <summary>The number of bytes that the kernel accepted for sending.</summary>
    public long BytesSent { get; internal set; }

    /// <summary>The number of send system calls that sent data.</summary>
    public long SendCalls { get; internal set; }

    /// <summary>
    /// The number of datagrams dropped because the kernel had no buffer space (EAGAIN, ENOBUFS). This is treated like congestion loss.
    /// </summary>
    public long SendBufferFullDrops { get; internal set; }

    /// <summary>The number of datagrams that exceeded the interface MTU or the known path MTU (EMSGSIZE).</summary>
    public long SendTooLongDrops { get; internal set; }

    /// <summary>
    /// The number of datagrams not sent because there was no route to the peer (ENETUNREACH, EHOSTUNREACH, ENETDOWN, EADDRNOTAVAIL).
    /// </summary>
    public long SendUnreachableDrops { get; internal set; }

    /// <summary>The number of datagrams that the kernel rejected for any other reason, including EPERM from a firewall.</summary>
    public long SendOtherErrorDrops { get; internal set; }

    /// <summary>The errno of the most recent failed send, or 0 if no send has failed.</summary>
    public int LastSendErrno { get; internal set; }

    /// <summary>The number of ICMP port-unreachable errors received from peers.</summary>
    public long PortUnreachableErrors { get; internal set; }

    /// <summary>The number of datagrams from an address that is not configured for any peer.</summary>
    public long UnknownSourceDatagrams { get; internal set; }

    /// <summary>The number of datagrams discarded unread after the ring thread stalled.</summary>
    public long DiscardedAfterStall { get; internal set; }

    /// <summary>The number of datagrams dropped by fault injection.</summary>
    public long FaultInjectionDrops { get; internal set; }
}
