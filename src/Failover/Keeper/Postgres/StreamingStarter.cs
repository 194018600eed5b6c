using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Points a standby at the primary, and waits until it streams or there is evidence that it never will.</summary>
internal sealed class StreamingStarter(
    PostgresServer server, ManagedSettings managed, StandbyStarter starter, RecoveryMonitor recovery, ArchiveCatchUp archive,
    Upstream upstream, TimeProvider time)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan EvidenceInterval = TimeSpan.FromSeconds(2);

    private StandbySnapshot? _standby;
    private ulong? _replayedAllAt;

    /// <summary>Returns null when the copy streams. Otherwise returns the evidence that it needs a full copy.</summary>
    /// <param name="report">Reports why a rewound copy, or one that uses the archive, does not stream yet.</param>
    /// <exception cref="ResourceException">The copy does not stream yet, but nothing shows that it cannot.</exception>
    public async Task<string?> RunAsync(CopyMarker marker, Action<string> report, CancellationToken cancellationToken)
    {
        managed.SetUpstream(upstream.Addresses, new CopyReference(marker.Node, marker.Identity));
        archive.Reset();
        _replayedAllAt = null;

        // One exit is no evidence, because the WAL may have raised the limits that a standby needs.
        for (var launchesLeft = server.IsRunning ? 0 : 2; server.IsRunning || launchesLeft-- > 0;)
        {
            if (!server.IsRunning) await server.LaunchAsync(asPrimary: false, cancellationToken);
            string wait;
            try
            {
                if (await DoesStreamSoonAsync(cancellationToken)) return null;
                if (_standby is { IsPaused: true } && await starter.RestartForLimitsAsync(isPaused: true, cancellationToken)) continue;
                await upstream.RefreshAsync(cancellationToken);
                if (_standby?.Replayed > upstream.History.Last.End && marker.IsIncomplete)
                    return "the rewind has left it ahead of the primary";
                (var awaited, wait) = await FindAwaitedPositionAsync(cancellationToken);
                if (awaited is { } position && await archive.IsNeededAsync(position, cancellationToken))
                {
                    if (!await archive.RestoreAsync(position, cancellationToken))
                        return "neither the primary nor an archive has the WAL that it needs";
                    (wait, _replayedAllAt) = ("restoring WAL from the archive", null);
                }
            }
            catch (ResourceException e)
            {
                // The primary may be gone, and a closed standby then has to report its position.
                if (!marker.IsIncomplete && !server.IsReady && (await recovery.ObserveAsync(cancellationToken)).End is not null) throw;
                wait = e.Message;
                await Task.Delay(EvidenceInterval, time, cancellationToken);
            }

            // An intact copy may be in sync, so its order ends and it is observed again. A rewound one has to become consistent first.
            if (server.IsReady && !marker.IsIncomplete && !archive.HasBegun) throw new ResourceException(wait);
            if (server.IsRunning) report(wait);
        }

        var exit = $"PostgreSQL has exited{server.Log.ErrorSuffix}";
        return marker.IsIncomplete ? exit : throw new ResourceException(exit);
    }

    private async Task<bool> DoesStreamSoonAsync(CancellationToken cancellationToken)
    {
        _standby = null;
        for (var began = time.GetTimestamp(); server.IsRunning && time.GetElapsedTime(began) < EvidenceInterval;)
        {
            if (server.IsReady)
                _standby = StandbySnapshot.Parse(await server.Connection.QueryAsync([StandbySnapshot.Query], cancellationToken));
            if (_standby is { IsStreaming: true }) return true;
            if (_standby is { IsWaitingForWal: true }) _replayedAllAt = _standby.Replayed;
            await Task.Delay(PollInterval, time, cancellationToken);
        }

        return false;
    }

    /// <summary>Returns the position from which the server needs WAL, or null while it still replays its own.</summary>
    private async Task<(ulong? Position, string Wait)> FindAwaitedPositionAsync(CancellationToken cancellationToken)
    {
        if (_standby is not { } standby)
            return await recovery.ObserveAsync(cancellationToken) is var closed && closed.AwaitedSegment is { } segment
                ? (archive.GetStart(segment), closed.Detail)
                : (null, closed.Detail);
        var isAtEnd = _replayedAllAt == standby.Replayed;
        var wait = standby.IsPaused ? "its replay is paused; run pg_wal_replay_resume()"
            : standby.IsHeldUp ? "a query holds up its replay, and it reconnects after that"
            : isAtEnd ? $"cannot stream from the primary{server.Log.ErrorSuffix}"
            : "it replays its own WAL, and reconnects after that";
        return (isAtEnd ? standby.Replayed : null, wait);
    }
}
