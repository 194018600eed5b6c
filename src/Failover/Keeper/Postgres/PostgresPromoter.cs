using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>Makes a standby a closed primary, if its replay reaches all that it has confirmed (invariant I112).</summary>
/// <param name="isCold">Returns true if the server has restarted, and so has forgotten what it confirmed.</param>
internal sealed class PostgresPromoter(
    DataDirectory data, PostgresServer server, ManagedSettings managed, WalArchive archive, ReplayFinisher replay, Func<bool> isCold,
    Action<string> log)
{
    private const string PromoteSignal = "promote";

    /// <summary>A failover waits no longer for an archive that does not answer.</summary>
    private static readonly TimeSpan ArchiveTimeout = TimeSpan.FromSeconds(3);

    private readonly WalTail _tail = new(data);

    /// <summary>Opens a database that no cluster has opened yet. It keeps its timeline and its unlogged tables.</summary>
    public Task OpenAsync(CancellationToken cancellationToken) => StartAsync(asPrimary: true, cancellationToken);

    /// <summary>Returns the position at which the new timeline begins, or null if the server was a primary already.</summary>
    /// <param name="isClaimed">An operator has chosen this data, whatever it lacks.</param>
    public async Task<ulong?> PromoteAsync(CopyMarker marker, bool isClaimed, CancellationToken cancellationToken)
    {
        await StartAsync(asPrimary: false, cancellationToken);
        if (server.IsReady && await ServerFiles.ReadAsync(server.Connection, cancellationToken) is { Error: { BlocksReload: true } error })
            throw new ResourceException(error.Text);
        var end = await replay.RunAsync(cancellationToken);
        if (end is not null)
        {
            if (!_tail.HasReplayedAll(end.Replayed, end.Received))
                throw Disqualify(marker, end.Replayed, $"it has confirmed {LogPositions.Format(end.Received)}");
            if (isCold() && !isClaimed && _tail.HasSegmentsAfter(end.Replayed))
                throw Disqualify(marker, end.Replayed, "it has written later segments");
            await EndRecoveryAsync(marker, cancellationToken);

            // The end of a closed standby's WAL was only read from its files.
            if (await server.Connection.QueryAsync(["select pg_last_wal_replay_lsn() - '0/0'"], cancellationToken) is [[var replayed]]
                && LogPositions.Parse(replayed) < end.Replayed)
                throw Disqualify(marker with { IsPromoting = true }, LogPositions.Parse(replayed), "its files have later records");
            log($"promoted at {LogPositions.Format(end.Replayed)}");
        }

        // Only a primary can lower the limits.
        if (server.RaisedLimits.Count == 0) return end?.Replayed;
        await server.StopAsync();
        if (!data.IsShutDown) throw new ResourceException("PostgreSQL did not shut down within stop_timeout to lower its limits");
        await OpenAsync(cancellationToken);
        return end?.Replayed;
    }

    /// <summary>The in-sync record then no longer names this data, also after a restart.</summary>
    private ResourceException Disqualify(CopyMarker marker, ulong replayed, string evidence)
    {
        data.WriteMarker(marker with { Identity = CopyMarker.CreateIdentity() });
        return new ResourceException($"its WAL is damaged: the replay ends at {LogPositions.Format(replayed)}, but {evidence}");
    }

    private async Task StartAsync(bool asPrimary, CancellationToken cancellationToken)
    {
        if (!server.IsExpected)
        {
            managed.Close();
            await server.LaunchAsync(asPrimary, cancellationToken);
        }

        if (await replay.WaitUntilReadyAsync(cancellationToken) is { } failure) throw new ResourceException(failure);
    }

    /// <summary>PostgreSQL takes the first timeline without a history file. It cannot follow one whose file is empty.</summary>
    private async Task EndRecoveryAsync(CopyMarker marker, CancellationToken cancellationToken)
    {
        var archived = await ReadArchivedHistoriesAsync(cancellationToken);
        data.WriteMarker(marker with { IsPromoting = true });
        foreach (var path in archived.Keys) data.Files.Write(path, "");

        // The new history file begins with the text of the last one, so it has the note before anybody can read it.
        var parent = data.GetHistoryPath(data.Timeline);
        var text = data.Files.Read(parent);
        var noted = $"{text}{WalHistory.CreateNote()}\n";
        if (isCold()) data.Files.Write(parent, noted);
        data.Files.Run(() => File.WriteAllBytes(data.GetPath(PromoteSignal), []));
        server.Signal(ProcessCalls.SignalUser1);
        while (!server.IsReady || await replay.ReadAsync(cancellationToken) is not null) await server.PauseAsync(cancellationToken);
        foreach (var (path, history) in archived) data.Files.Write(path, history);
        if (data.Files.Read(parent) != noted) return;
        if (text is null) data.Files.Delete(parent);
        else data.Files.Write(parent, text);
    }

    /// <summary>Returns the history files of the later timelines in the archive, by their paths in the data directory.</summary>
    private async Task<Dictionary<string, string>> ReadArchivedHistoriesAsync(CancellationToken cancellationToken)
    {
        Dictionary<string, string> histories = [];
        try
        {
            if (await archive.ReadRestoreCommandAsync(cancellationToken) is not { } command) return histories;
            for (var timeline = data.Timeline + 1; ; timeline++)
            {
                var name = LogPositions.GetHistoryFile(timeline);
                if (data.Files.Exists(data.GetHistoryPath(timeline))) continue;
                if (await archive.ReadFileAsync(command, name, ArchiveTimeout, cancellationToken) is not [_, ..] history) break;
                histories[data.GetHistoryPath(timeline)] = history;
            }
        }
        catch (ResourceException e)
        {
            log($"the new timeline is chosen without the archive: {e.Message}");
        }

        return histories;
    }
}
