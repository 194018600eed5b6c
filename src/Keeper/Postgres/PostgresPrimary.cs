using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>The work of one open primary: its wait set, the proof that commits wait, and the secondaries' access.</summary>
/// <param name="getPeers">Returns the other nodes that have a copy.</param>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation token source has no timer.")]
internal sealed class PostgresPrimary(
    PostgresSettings settings, PostgresServer server, ManagedSettings managed, PeerAccess access,
    Func<IReadOnlyList<ClusterNodeState>> getPeers,
    Action<string> log, TimeProvider time)
{
    /// <summary>Writes WAL without touching a table, and commits.</summary>
    private const string WriteLog = "select pg_logical_emit_message(true, 'membership', '') is null";

    private static readonly TimeSpan ReloadTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan GrantRetryDelay = TimeSpan.FromSeconds(2);

    private readonly SenderMonitor _senders = new(TimeSpan.FromMilliseconds(settings.MaxStallMs), time);
    private readonly CancellationTokenSource _ended = new();
    private IReadOnlyList<CopyReference>? _waitedFor;   // null until this keeper has set the wait set
    private Task _granting = Task.CompletedTask;
    private string _grantedPeers = "";
    private int _lastProbe;

    /// <summary>Why the secondaries cannot connect, or empty.</summary>
    public string Problem { get; private set; } = "";

    /// <summary>Returns the secondaries that keep up, and does the upkeep that the reading calls for.</summary>
    public async Task<List<CopyConnection>> ObserveAsync(SenderSnapshot snapshot, CancellationToken cancellationToken)
    {
        if (snapshot.HasLostSlot) await access.RenewLostSlotsAsync(cancellationToken);
        var peers = getPeers();
        var key = string.Join(' ', peers.Select(static peer => $"{peer.Id}={string.Join(',', peer.Addresses ?? [])}"));
        if (_waitedFor is not null && peers.Count > 0 && key != _grantedPeers && _granting.IsCompleted) _granting = GrantAsync(peers, key);
        return _senders.Judge(snapshot, _waitedFor ?? []);
    }

    public async Task WaitForAsync(CopyWaitSet waitSet, CancellationToken cancellationToken)
    {
        await ApplyAsync(ReplicationNames.FormatWaitSet(waitSet), cancellationToken);
        _waitedFor = waitSet.Copies;
    }

    /// <summary>
    /// Proves that no commit is acknowledged without the copy any more, and that it has all earlier ones. The views of PostgreSQL do not
    /// prove that, because the checkpointer and each sender apply a reload in their own time. So commits are held for a moment, and one of
    /// them must be seen to wait although every sender has passed it.
    /// </summary>
    public async Task VerifyAsync(CopyWaitSet waitSet, CopyReference copy, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromMilliseconds(settings.MaxStallMs), time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            managed.SetWaitSet(ReplicationNames.FormatWaitSet(waitSet, holdsCommits: true));
            while (!await ProbeAsync(waitSet, copy, limit.Token)) await Task.Delay(PostgresServer.PollInterval, time, limit.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            _senders.Penalize(copy.Node);
            throw new ResourceException($"the copy on node {copy.Node} did not catch up within max_stall; it is tried again later");
        }
        finally
        {
            managed.SetWaitSet(ReplicationNames.FormatWaitSet(waitSet));
        }

        await WaitForAsync(waitSet, cancellationToken);
    }

    /// <summary>Ends the work in the background.</summary>
    public async Task EndAsync()
    {
        await _ended.CancelAsync();
        await _granting;
    }

    private async Task ApplyAsync(string standbyNames, CancellationToken cancellationToken)
    {
        managed.SetWaitSet(standbyNames);

        // A sender releases the commits that are waiting only when its secondary reports progress.
        string[] statements = ["select 'names', current_setting('synchronous_standby_names')", WriteLog];
        for (var began = time.GetTimestamp(); time.GetElapsedTime(began) < ReloadTimeout;)
        {
            if (await server.QueryAsync(statements, cancellationToken) is [["names", var active], ..] && active == standbyNames) return;
            await Task.Delay(PostgresServer.PollInterval, time, cancellationToken);
        }

        throw new ResourceException("PostgreSQL does not apply synchronous_standby_names; look for an error in its configuration files");
    }

    /// <summary>Returns false if the probe's commit was acknowledged, so that some process has not applied the wait set yet.</summary>
    private async Task<bool> ProbeAsync(CopyWaitSet waitSet, CopyReference copy, CancellationToken cancellationToken)
    {
        var name = string.Create(CultureInfo.InvariantCulture, $"{ReplicationNames.Prefix}probe_{Environment.ProcessId}_{++_lastProbe}");
        using var done = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task probe = server.QueryAsync(
            ["set synchronous_commit = on", WriteLog], new() { ["PGAPPNAME"] = name }, Timeout.InfiniteTimeSpan, done.Token);
        try
        {
            // A sender that has confirmed later WAL has finished with the confirmation that could have released the probe.
            return await ReadUntilAsync([], snapshot => snapshot.WaitingSessions.Contains(name)) is { } waiting
                && await ReadUntilAsync([], snapshot => HaveAllFlushed(snapshot, waiting.Flushed)) is not null
                && await ReadUntilAsync([WriteLog], static _ => true) is { } later
                && await ReadUntilAsync([], snapshot => HaveAllFlushed(snapshot, later.Flushed)) is not null
                && await ReadUntilAsync([], snapshot => snapshot.WaitingSessions.Contains(name)) is not null;
        }
        finally
        {
            await done.CancelAsync();
            await probe.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        bool HaveAllFlushed(SenderSnapshot snapshot, ulong position) =>
            snapshot.Secondaries.ContainsKey(copy)
                ? waitSet.Copies.All(each => snapshot.Secondaries.GetValueOrDefault(each, position) >= position)
                : throw new ResourceException($"the copy on node {copy.Node} disconnected while it was joining the in-sync set");

        async Task<SenderSnapshot?> ReadUntilAsync(string[] first, Func<SenderSnapshot, bool> condition)
        {
            while (!probe.IsCompleted)
            {
                var snapshot = SenderSnapshot.Parse(await server.QueryAsync([.. first, SenderSnapshot.Query], cancellationToken))
                    ?? throw new ResourceException("PostgreSQL is no longer a primary");
                if (condition(snapshot)) return snapshot;
            }

            await probe;
            return null;
        }
    }

    private async Task GrantAsync(IReadOnlyList<ClusterNodeState> peers, string key)
    {
        await Task.Yield();
        try
        {
            await access.GrantAsync(peers, _ended.Token);
            await access.CheckpointAsync(_ended.Token);
            (_grantedPeers, Problem) = (key, "");
        }
        catch (OperationCanceledException)
        {
            // The role has ended.
        }
        catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
        {
            var problem = $"cannot let the other copies connect: {e.Message}";
            if (problem != Problem) log(problem);
            Problem = problem;
            await Task.Delay(GrantRetryDelay, time, _ended.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
