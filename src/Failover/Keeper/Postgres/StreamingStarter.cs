using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Points a standby at the primary, and waits until it streams or there is evidence that it never will.</summary>
/// <param name="report">Reports why a rewound copy, or one that uses the archive, does not stream yet.</param>
internal sealed class StreamingStarter(PostgresParts parts, Upstream upstream, Action<string> report)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan EvidenceInterval = TimeSpan.FromSeconds(2);

    private readonly ArchiveCatchUp _archive = new(parts.Data, parts.Archive, upstream);
    private StandbySnapshot? _standby;
    private ulong? _replayedAllAt;
    private string _wait = "";

    private PostgresServer Server => parts.Server;

    private TimeProvider Time => parts.Run.Time;

    /// <summary>Returns null when the copy streams. Otherwise returns the evidence that it needs a full copy.</summary>
    /// <exception cref="ResourceException">The copy does not stream yet, but nothing shows that it cannot.</exception>
    public async Task<string?> RunAsync(CopyMarker marker, CancellationToken cancellationToken)
    {
        parts.Managed.SetUpstream(upstream.Addresses, new CopyReference(marker.Node, marker.Identity));

        // One exit is no evidence, because the WAL may have raised the limits that a standby needs.
        for (var launchesLeft = Server.IsRunning ? 0 : 2; Server.IsRunning || launchesLeft-- > 0;)
        {
            if (!Server.IsRunning) await Server.LaunchAsync(asPrimary: false, cancellationToken);
            try
            {
                if (await DoesStreamSoonAsync(cancellationToken)) return null;
                if (_standby is { IsPaused: true } && await parts.Limits.AreExceededAsync(Server.Connection, cancellationToken))
                {
                    await parts.StopServerAsync(parts.StopTimeout);
                    launchesLeft++;
                    continue;
                }

                var primary = await upstream.ReadLogAsync(cancellationToken);
                if (_standby?.Replayed > primary.Flushed && marker.IsIncomplete) return "the rewind has left it ahead of the primary";
                if (FindAwaitedPosition(primary) is { } awaited && await upstream.HasRemovedAsync(primary, awaited, cancellationToken))
                {
                    if (!await _archive.RestoreAsync(awaited, primary, cancellationToken))
                        return "neither the primary nor an archive has the WAL that it needs";
                    (_wait, _replayedAllAt) = ("restoring WAL from the archive", null);
                }
            }
            catch (ResourceException e)
            {
                // The primary may be gone, and a closed standby then has to report its position.
                if (!marker.IsIncomplete && !Server.IsReady && (await parts.Observer.ObserveClosedAsync(cancellationToken)).IsUsable) throw;
                _wait = e.Message;
                await Task.Delay(EvidenceInterval, Time, cancellationToken);
            }

            // An intact copy may be in sync, so its order ends and it is observed again. A rewound one has to become consistent first.
            if (Server.IsReady && !marker.IsIncomplete && !_archive.HasBegun) throw new ResourceException(_wait);
            if (Server.IsRunning) report(_wait);
        }

        var exit = $"PostgreSQL has exited{Server.Log.ErrorSuffix}";
        return marker.IsIncomplete ? exit : throw new ResourceException(exit);
    }

    private async Task<bool> DoesStreamSoonAsync(CancellationToken cancellationToken)
    {
        _standby = null;
        for (var began = Time.GetTimestamp(); Server.IsRunning && Time.GetElapsedTime(began) < EvidenceInterval;)
        {
            if (Server.IsReady)
                _standby = StandbySnapshot.Parse(await Server.Connection.QueryAsync([StandbySnapshot.Query], cancellationToken));
            if (_standby is { IsStreaming: true }) return true;
            if (_standby is { IsWaitingForWal: true }) _replayedAllAt = _standby.Replayed;
            await Task.Delay(PollInterval, Time, cancellationToken);
        }

        return false;
    }

    /// <summary>Returns the position from which the server needs WAL, or null while it still replays its own.</summary>
    private ulong? FindAwaitedPosition(UpstreamLog primary)
    {
        if (_standby is { } standby)
        {
            var isAtEnd = _replayedAllAt == standby.Replayed;
            _wait = standby.IsPaused ? "its replay is paused; run pg_wal_replay_resume()"
                : standby.IsHeldUp ? "a query holds up its replay, and it reconnects after that"
                : isAtEnd ? $"cannot stream from the primary{Server.Log.ErrorSuffix}"
                : "it replays its own WAL, and reconnects after that";
            return isAtEnd ? standby.Replayed : null;
        }

        var recovery = parts.Observer.ObserveRecovery();
        _wait = recovery.Detail;
        return recovery.Activity == CopyState.Failed && Server.FindReplayedSegment() is { } segment
            ? LogPositions.GetStart(segment, primary.SegmentBytes)
            : null;
    }
}
