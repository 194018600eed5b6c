using Membership.Links;

namespace Membership.Daemon.Ring;

/// <summary>
/// A token bucket for client messages while a serial line carries the ring. All messages share one total order, so a resource move or a
/// lock would otherwise wait behind bulk data.
/// </summary>
internal sealed class SerialLinkBudget
{
    /// <summary>The largest message that is accepted.</summary>
    public const int MessageBytesMax = 1024;

    /// <summary>The sustained rate of all clients of one node. The bucket holds one second of it.</summary>
    public const int BytesPerSecond = 2048;

    /// <summary>The least that a message costs, because an empty one still has headers.</summary>
    private const int ChargedBytesMin = 64;

    private static readonly TimeSpan Burst = TimeSpan.FromSeconds(1);

    private Instant _fullAt;

    /// <summary>Charges a message to the budget. Returns false, and charges nothing, if it does not fit.</summary>
    public bool TryCharge(Instant now, int bytes)
    {
        if (bytes > MessageBytesMax) return false;
        var fullAt = (_fullAt > now ? _fullAt : now) + TimeSpan.FromSeconds((double)Math.Max(bytes, ChargedBytesMin) / BytesPerSecond);
        if (fullAt - now > Burst) return false;
        _fullAt = fullAt;
        return true;
    }
}
