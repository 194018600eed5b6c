namespace Membership.Keeper.Drbd;

/// <summary>Reconnects a DRBD resource that stands alone, and notices when DRBD itself refuses the peer.</summary>
/// <remarks>DRBD reports a split brain only once, by dropping the connection. Afterwards both copies look healthy.</remarks>
internal sealed class DrbdConnectionKeeper(DrbdCommands drbd, DrbdSettingsGuard settings, Action<string> log, TimeProvider time)
{
    /// <summary>One dropped connection may be an operator's <c>disconnect</c>.</summary>
    private const int RefusalsNeeded = 2;

    private static readonly TimeSpan ReconnectInterval = TimeSpan.FromSeconds(2);

    private int _attempts;
    private long? _lastAttemptAt;

    /// <summary>Why DRBD has dropped the last connections by itself, or null.</summary>
    public DrbdRefusal? Refusal { get; private set; }

    public void Reset() => (_attempts, _lastAttemptAt, Refusal) = (0, null, null);

    public async Task KeepUpAsync(DrbdState state, CancellationToken cancellationToken)
    {
        if (state.IsPeerInSync || state.IsSyncTarget || state.Replication.Contains("SyncSource")) Reset();
        if (!state.IsStandAlone || IsWaitingForRebuild(state)) return;
        if (_lastAttemptAt is { } last && time.GetElapsedTime(last) < ReconnectInterval) return;
        if (_attempts >= RefusalsNeeded)
        {
            var refusal = await drbd.FindRefusalAsync(cancellationToken);
            if (refusal is not null && refusal != Refusal) log(refusal.Text);
            Refusal = refusal;
            if (IsWaitingForRebuild(state)) return;
        }

        _lastAttemptAt = time.GetTimestamp();
        if (await drbd.TryAsync(["connect", .. settings.NetworkOverrides]) is { } error) log(error);
        else _attempts++;
    }

    /// <summary>The primary keeps listening, so that the secondary connects as soon as it has been rebuilt.</summary>
    private bool IsWaitingForRebuild(DrbdState state) => Refusal is { IsAboutData: true } && !state.IsPrimary;
}
