namespace Membership.Keeper.Drbd;

/// <summary>Reconnects a DRBD resource that stands alone, and notices when DRBD itself refuses the peer.</summary>
/// <remarks>DRBD reports a split brain only once, by dropping the connection. Afterwards both copies look healthy.</remarks>
internal sealed class DrbdConnectionKeeper(DrbdCommands drbd, Action<string> log, TimeProvider time)
{
    /// <summary>One dropped connection may be an operator's <c>disconnect</c>.</summary>
    private const int RefusalsNeeded = 2;

    private static readonly TimeSpan ReconnectInterval = TimeSpan.FromSeconds(2);

    private int _attempts;
    private long? _lastAttemptAt;

    /// <summary>DRBD has dropped each of the last connections by itself.</summary>
    public bool IsRefused { get; private set; }

    public void Reset() => (_attempts, _lastAttemptAt, IsRefused) = (0, null, false);

    public async Task KeepUpAsync(DrbdState state)
    {
        if (state.IsPeerInSync || state.IsSyncTarget || state.Replication.Contains("SyncSource")) Reset();
        if (!state.IsStandAlone) return;
        if (_attempts >= RefusalsNeeded && !IsRefused) log("DRBD refuses its peer, probably after a split brain; see the kernel log");
        IsRefused = _attempts >= RefusalsNeeded;

        // The primary keeps listening, so that the secondary connects as soon as it has been rebuilt.
        if ((IsRefused && !state.IsPrimary) || (_lastAttemptAt is { } last && time.GetElapsedTime(last) < ReconnectInterval)) return;
        _lastAttemptAt = time.GetTimestamp();
        if (await drbd.TryAsync("connect") is { } error) log(error);
        else _attempts++;
    }
}
