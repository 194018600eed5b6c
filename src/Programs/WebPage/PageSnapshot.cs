using System.Security.Cryptography;
using System.Text;
using Membership.V1;

namespace Membership.Web;

/// <summary>The cluster state that one daemon has reported.</summary>
/// <param name="json">The state for the page, which changes only when something happens in the cluster.</param>
public sealed class PageSnapshot(GetStatusResponse status, string json)
{
    private const int DigestBytes = 8;

    private readonly long _readAt = TimeProvider.System.GetTimestamp();

    public GetStatusResponse Status => status;

    public string Json => json;

    /// <summary>Identifies <see cref="Json"/>, so that a browser that has it need not get it again.</summary>
    public string Digest => field ??= Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(json)), 0, DigestBytes);

    public TimeSpan Age => TimeProvider.System.GetElapsedTime(_readAt);

    /// <summary>Returns whether the daemon's ring thread does not respond, so that its status is stale.</summary>
    public static bool IsStalled(GetStatusResponse status) => status.RingState == "stalled";
}

/// <summary>Lets concurrent viewers share one snapshot, so that many cost the daemon no more than one. Thread-safe.</summary>
public sealed class SharedSnapshot
{
    private static readonly TimeSpan ReuseWindow = TimeSpan.FromMilliseconds(400);

    private readonly Lock _gate = new();
    private Task<PageSnapshot>? _last;
    private long _lastReadAt;

    /// <summary>Returns a read that is in progress or very recent, and otherwise starts one.</summary>
    /// <param name="read">Must not be cancellable, because other viewers may wait for it.</param>
    public Task<PageSnapshot> GetAsync(Func<Task<PageSnapshot>> read)
    {
        lock (_gate)
        {
            if (_last is { IsFaulted: false } last && (!last.IsCompleted || TimeProvider.System.GetElapsedTime(_lastReadAt) < ReuseWindow))
                return last;
            _lastReadAt = TimeProvider.System.GetTimestamp();
            return _last = read();
        }
    }
}
