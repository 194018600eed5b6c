using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Describes a PostgreSQL copy, from its files and from its server's answers.</summary>
internal sealed class PostgresObserver(PostgresSettings settings, DataDirectory data, PostgresServer server, TimeProvider time)
{
    private CopyObservation? _lastAnswer;
    private long? _silentSince;

    /// <summary>The next observation is likely to differ in a way that the daemon is waiting for.</summary>
    public bool IsChanging { get; private set; }

    /// <summary>Returns an observation with the marker's facts, of data that cannot be promoted.</summary>
    public CopyObservation Describe(CopyActivity activity, string detail = "")
    {
        var marker = data.ReadMarker();
        return new CopyObservation(
            activity, marker?.Node == settings.NodeId ? marker.Identity : 0, marker?.Branch ?? 0, Detail: detail,
            HasReplacedData: data.HasReplacedData);
    }

    /// <summary>Describes data on which no server may run. Returns null for any other.</summary>
    public CopyObservation? ObserveFiles()
    {
        IsChanging = false;
        if (data.IsEmpty) return Describe(CopyActivity.Empty);
        if (data.Version is null || data.Database == 0)
            return Describe(CopyActivity.Diverged, $"{data.Path} is not empty, but is not a complete PostgreSQL data directory");
        return data.ReadMarker() switch
        {
            { IsIncomplete: true } =>
                Describe(CopyActivity.Failed, "a rewind was interrupted, so the copy needs a full copy of the primary"),
            { Node: var node } when node != settings.NodeId =>
                Describe(CopyActivity.Idle, "the data was copied from another node, and is replaced by a full copy of the primary"),
            _ => null,
        };
    }

    /// <exception cref="ResourceException">The server has not answered for the check timeout.</exception>
    public async Task<CopyObservation> ObserveServerAsync(Func<PostgresPrimary> getPrimary, CancellationToken cancellationToken)
    {
        // Recovery may take any time, and the server refuses queries meanwhile.
        if (!server.IsReady && _lastAnswer is not { Activity: CopyActivity.Primary })
        {
            IsChanging = true;
            return Describe(CopyActivity.Idle, "PostgreSQL is recovering");
        }

        try
        {
            var rows = await server.QueryAsync([SenderSnapshot.Query, StandbySnapshot.Query], cancellationToken);
            _lastAnswer = SenderSnapshot.Parse(rows) is { } senders
                ? await DescribePrimaryAsync(getPrimary(), senders, cancellationToken)
                : DescribeStandby(
                    StandbySnapshot.Parse(rows) ?? throw new ResourceException("PostgreSQL changed its role during the query"));
            _silentSince = null;
            return _lastAnswer;
        }
        catch (ResourceException e)
        {
            _silentSince ??= time.GetTimestamp();
            if (time.GetElapsedTime(_silentSince.Value).TotalMilliseconds >= settings.CheckTimeoutMs)
                throw new ResourceException($"PostgreSQL does not answer: {e.Message}");

            // No answer does not mean that the primary is lost, or that its secondaries are.
            return _lastAnswer is { Activity: CopyActivity.Primary } ? _lastAnswer : Describe(CopyActivity.Idle, e.Message);
        }
    }

    /// <summary>Returns false if the server is in recovery or does not answer.</summary>
    public async Task<bool> IsPrimaryAsync(CancellationToken cancellationToken)
    {
        try
        {
            if (await server.QueryAsync(["select pg_is_in_recovery()"], cancellationToken) is not [["f"]]) return false;
            (_lastAnswer, _silentSince) = (Describe(CopyActivity.Primary) with { IsUsable = true }, null);
            return true;
        }
        catch (ResourceException)
        {
            return false;   // The caller repeats the query for as long as the server runs.
        }
    }

    /// <summary>Forgets the answers of a server that has been stopped.</summary>
    public void OnStopped() => (_lastAnswer, _silentSince) = (null, null);

    private async Task<CopyObservation> DescribePrimaryAsync(
        PostgresPrimary primary, SenderSnapshot senders, CancellationToken cancellationToken)
    {
        var connected = await primary.ObserveAsync(senders, cancellationToken);
        IsChanging = connected.Exists(static each => !each.IsCaughtUp);
        var observation = Describe(CopyActivity.Primary, primary.Problem);
        return observation with { IsUsable = observation.Identity != 0, Connected = connected };
    }

    private CopyObservation DescribeStandby(StandbySnapshot standby)
    {
        IsChanging = !standby.IsStreaming && !standby.HasReplayedAll;
        return Describe(standby.IsStreaming ? CopyActivity.Following : CopyActivity.Idle) with
        {
            IsUsable = true,
            Position = standby is { IsStreaming: false, HasReplayedAll: true }
                ? new CopyLogPosition(data.Database, data.Timeline, standby.Replayed, data.WasReplica)
                : null,
        };
    }
}
