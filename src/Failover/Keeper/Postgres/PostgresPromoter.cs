using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>Makes a standby a closed primary, if its replay reaches all that it has confirmed (invariant I112).</summary>
/// <param name="report">Reports why the promotion takes long.</param>
internal sealed class PostgresPromoter(PostgresParts parts, Action<CopyObservation> report)
{
    private const string PromoteSignal = "promote";

    /// <summary>A failover waits no longer for an archive that does not answer.</summary>
    private static readonly TimeSpan ArchiveTimeout = TimeSpan.FromSeconds(3);

    /// <summary>An operator has chosen this data, whatever it lacks.</summary>
    public bool IsClaimed { get; init; }

    private PostgresServer Server => parts.Server;

    private ReplayFinisher Replay => field ??= new(
        parts, wait => report(parts.Observer.Describe(CopyState.Idle, $"being promoted: {wait}") with { IsUsable = true }));

    /// <summary>Opens a database that no cluster has opened yet. It keeps its timeline and its unlogged tables.</summary>
    public Task OpenAsync(CancellationToken cancellationToken) => StartAsync(asPrimary: true, cancellationToken);

    public async Task PromoteAsync(CopyMarker marker, CancellationToken cancellationToken)
    {
        await StartAsync(asPrimary: false, cancellationToken);
        if (Server.IsReady && await ServerFiles.ReadAsync(Server.Connection, cancellationToken) is { Error: { BlocksReload: true } error })
            throw new ResourceException(error.Text);
        if (await Replay.RunAsync(cancellationToken) is { } end)
        {
            if (!parts.Tail.HasReplayedAll(end.Replayed, end.Received))
                throw Disqualify(marker, end.Replayed, $"it has confirmed {LogPositions.Format(end.Received)}");
            if (parts.Observer.IsCold && !IsClaimed && parts.Tail.HasSegmentsAfter(end.Replayed))
                throw Disqualify(marker, end.Replayed, "it has written later segments");
            await EndRecoveryAsync(marker, cancellationToken);

            // The end of a closed standby's WAL was only read from its files.
            if (await Server.Connection.QueryAsync(["select pg_last_wal_replay_lsn() - '0/0'"], cancellationToken) is [[var replayed]]
                && LogPositions.Parse(replayed) < end.Replayed)
                throw Disqualify(marker with { IsPromoting = true }, LogPositions.Parse(replayed), "its files have later records");
            parts.Run.Log($"promoted at {LogPositions.Format(end.Replayed)}");
            parts.Backlog.OnPromoted(end.Replayed);
        }

        // Only a primary can lower the limits.
        if (Server.RaisedLimits.Count == 0) return;
        await Server.StopAsync(parts.StopTimeout);
        if (!parts.Data.IsShutDown) throw new ResourceException("PostgreSQL did not shut down within stop_timeout to lower its limits");
        await OpenAsync(cancellationToken);
    }

    /// <summary>The in-sync record then no longer names this data, also after a restart.</summary>
    private ResourceException Disqualify(CopyMarker marker, ulong replayed, string evidence)
    {
        parts.Data.WriteMarker(marker with { Identity = CopyMarker.CreateIdentity() });
        return new ResourceException($"its WAL is damaged: the replay ends at {LogPositions.Format(replayed)}, but {evidence}");
    }

    private async Task StartAsync(bool asPrimary, CancellationToken cancellationToken)
    {
        if (!Server.IsExpected)
        {
            parts.Managed.Close();
            await Server.LaunchAsync(asPrimary, cancellationToken);
        }

        if (await Replay.WaitUntilReadyAsync(cancellationToken) is { } failure) throw new ResourceException(failure);
    }

    /// <summary>PostgreSQL takes the first timeline without a history file. It cannot follow one whose file is empty.</summary>
    private async Task EndRecoveryAsync(CopyMarker marker, CancellationToken cancellationToken)
    {
        var archived = await ReadArchivedHistoriesAsync(cancellationToken);
        parts.Data.WriteMarker(marker with { IsPromoting = true });
        foreach (var path in archived.Keys) parts.Files.Write(path, "");
        parts.Files.Run(() => File.WriteAllBytes(parts.Data.GetPath(PromoteSignal), []));
        Server.Signal(ProcessCalls.SignalUser1);
        while (!Server.IsReady || await Replay.ReadAsync(cancellationToken) is not null) await Server.PauseAsync(cancellationToken);
        foreach (var (path, history) in archived) parts.Files.Write(path, history);
    }

    /// <summary>Returns the history files of the later timelines in the archive, by their paths in the data directory.</summary>
    private async Task<Dictionary<string, string>> ReadArchivedHistoriesAsync(CancellationToken cancellationToken)
    {
        Dictionary<string, string> histories = [];
        try
        {
            if (await parts.Archive.ReadRestoreCommandAsync(cancellationToken) is not { } command) return histories;
            for (var timeline = parts.Data.Timeline + 1; ; timeline++)
            {
                var name = LogPositions.GetHistoryFile(timeline);
                if (parts.Files.Exists(parts.Data.GetPath($"pg_wal/{name}"))) continue;
                if (await parts.Archive.ReadFileAsync(command, name, ArchiveTimeout, cancellationToken) is not [_, ..] history) break;
                histories[parts.Data.GetPath($"pg_wal/{name}")] = history;
            }
        }
        catch (ResourceException e)
        {
            parts.Run.Log($"the new timeline is chosen without the archive: {e.Message}");
        }

        return histories;
    }
}
