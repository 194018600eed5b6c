using Membership.KeeperContract;

namespace Membership.Keeper.Containers;

/// <summary>Remembers whether an image is in an engine's local storage. Asking the engine is too slow for every readiness round.</summary>
/// <param name="queryIsMissing">Asks the engine. Returns false if the image is present or the engine does not answer.</param>
internal sealed class ImageProbe(Func<Task<bool>> queryIsMissing, TimeProvider time)
{
    private static readonly TimeSpan IntervalWhileMissing = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan IntervalWhilePresent = TimeSpan.FromSeconds(30);

    private readonly Lock _gate = new();
    private Task<bool>? _query;
    private bool _isMissing;
    private long _answeredAt;

    /// <summary>Whether the image was missing at the last query. Never blocks; an outdated answer starts a new query.</summary>
    public bool IsMissing
    {
        get
        {
            lock (_gate)
            {
                var interval = _isMissing ? IntervalWhileMissing : IntervalWhilePresent;
                if (_query is null || (_query.IsCompleted && time.GetElapsedTime(_answeredAt) >= interval))
                    RefreshAsync().LogOnFailure("looking for a container image");
                return _isMissing;
            }
        }
    }

    /// <summary>Asks the engine now, unless a query is under way, and returns whether the image is missing.</summary>
    public Task<bool> RefreshAsync()
    {
        lock (_gate) return _query is { IsCompleted: false } ? _query : _query = Task.Run(QueryAsync);
    }

    private async Task<bool> QueryAsync()
    {
        var isMissing = await queryIsMissing();
        lock (_gate) (_isMissing, _answeredAt) = (isMissing, time.GetTimestamp());
        return isMissing;
    }
}
