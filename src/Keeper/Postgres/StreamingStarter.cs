using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Points a standby at the primary, and waits until it streams or there is evidence that it never will.</summary>
/// <param name="report">Reports why a rewound copy, or one that uses the archive, does not stream yet.</param>
internal sealed class StreamingStarter(
    DataDirectory data, PostgresServer server, ManagedSettings managed, Upstream upstream, ArchiveCatchUp archive, Action<string> report,
    TimeProvider time)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan EvidenceInterval = TimeSpan.FromSeconds(2);

    /// <summary>A server that answers no query yet is stuck if it has not moved for this long. It exceeds the senders' timeout.</summary>
    private static readonly TimeSpan StuckAfter = TimeSpan.FromSeconds(15);

    private (string Progress, long Since) _recovery = ("", 0);
    private StandbySnapshot? _standby;
    private ulong? _replayedAllAt;
    private string _wait = "";

    /// <summary>Returns null when the copy streams. Otherwise returns the evidence that it needs a full copy.</summary>
    /// <exception cref="ResourceException">The copy does not stream yet, but nothing shows that it cannot.</exception>
    public async Task<string?> RunAsync(CopyMarker marker, CancellationToken cancellationToken)
    {
        managed.SetUpstream(upstream.Addresses, new CopyReference(marker.Node, marker.Identity));

        // One exit is no evidence, because the WAL may have raised the limits that a standby needs.
        for (var launchesLeft = server.IsRunning ? 0 : 2; server.IsRunning || launchesLeft-- > 0;)
        {
            if (!server.IsRunning) await server.LaunchAsync(asPrimary: false, cancellationToken);
            try
            {
                if (await DoesStreamSoonAsync(cancellationToken)) return null;
                var primary = await upstream.ReadLogAsync(cancellationToken);
                if (_standby?.Replayed > primary.Flushed) return "it is ahead of the primary";
                if (FindAwaitedPosition(primary) is { } awaited && awaited < primary.Oldest)
                {
                    if (!await archive.RestoreAsync(awaited, primary, cancellationToken))
                        return "neither the primary nor an archive has the WAL that it needs";
                    (_wait, _replayedAllAt) = ("restoring WAL from the archive", null);
                }
            }
            catch (ResourceException e)
            {
                _wait = e.Message;
                await Task.Delay(EvidenceInterval, time, cancellationToken);
            }

            // An intact copy may be in sync, so its order ends and it is observed again. A rewound one has to become consistent first.
            if (server.IsReady && !marker.IsIncomplete && !archive.HasBegun) throw new ResourceException(_wait);
            report(_wait);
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
            if (_standby is { HasReplayedAll: true }) _replayedAllAt = _standby.Replayed;
            await Task.Delay(PollInterval, time, cancellationToken);
        }

        return false;
    }

    /// <summary>Returns the position from which the server needs WAL, or null while it still replays its own.</summary>
    private ulong? FindAwaitedPosition(UpstreamLog primary)
    {
        if (_standby is { } standby)
        {
            var isAtEnd = _replayedAllAt == standby.Replayed;
            _wait = standby.IsHeldUp ? "a query holds up its replay, and it reconnects after that"
                : isAtEnd ? $"cannot stream from the primary{server.Log.ErrorSuffix}"
                : "it replays its own WAL, and reconnects after that";
            return isAtEnd ? standby.Replayed : null;
        }

        var segment = server.FindReplayedSegment();
        _wait = segment is null ? "PostgreSQL is starting" : $"PostgreSQL is replaying the WAL segment {segment}";
        if ($"{segment} {data.WalProgress}" is var progress && progress != _recovery.Progress) _recovery = (progress, time.GetTimestamp());
        var isStuck = time.GetElapsedTime(_recovery.Since) >= StuckAfter;
        return isStuck && segment is not null ? LogPositions.GetStart(segment, primary.SegmentBytes) : null;
    }
}
