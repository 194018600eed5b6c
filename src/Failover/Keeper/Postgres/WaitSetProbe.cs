using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>
/// Proves, while commits are held, that none is acknowledged without a copy any more, and that it has all earlier ones. The views of
/// PostgreSQL do not prove that, because the checkpointer and each sender apply a reload in their own time. So one commit must be seen to
/// wait although every sender has passed it.
/// </summary>
/// <param name="read">Runs some statements, and then reads the senders.</param>
internal sealed class WaitSetProbe(
    ServerConnection connection, Func<string[], CancellationToken, Task<SenderSnapshot>> read, Func<uint, string> nameOf, TimeProvider time)
{
    private const string WriteLog = "select pg_logical_emit_message(true, 'membership', '') is null";

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(2);

    /// <summary>Returns false if the probe's commit was acknowledged, so that some process has not applied the wait set yet.</summary>
    public async Task<bool> RunAsync(CopyWaitSet waitSet, CopyReference copy, CancellationToken cancellationToken)
    {
        var name = $"{ReplicationNames.Prefix}probe_{Guid.NewGuid():N}";
        using var done = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task probe = connection.QuerySeparatelyAsync(
            ["set synchronous_commit = on", WriteLog], new() { ["PGAPPNAME"] = name }, Timeout.InfiniteTimeSpan, done.Token);
        try
        {
            // A sender that has confirmed later WAL has finished with the confirmation that could have released the probe.
            return await ReadUntilAsync([], snapshot => snapshot.WaitingSessions.Contains(name)) is { } waiting
                && await ReadUntilAsync([], snapshot => HaveAllFlushed(snapshot, waiting.Flushed)) is not null
                && await ReadUntilAsync([CommitMonitor.Commit], static _ => true) is { } later
                && await ReadUntilAsync([], snapshot => HaveAllFlushed(snapshot, later.Flushed)) is not null
                && await ReadUntilAsync([], snapshot => snapshot.WaitingSessions.Contains(name)) is not null;
        }
        finally
        {
            await done.CancelAsync();
            await probe.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        bool HaveAllFlushed(SenderSnapshot snapshot, ulong position) =>
            snapshot.Secondaries.ContainsKey(copy) && !snapshot.Impostors.ContainsKey(copy)
                ? waitSet.Copies.All(each => snapshot.Secondaries.GetValueOrDefault(each, position) >= position)
                : throw new ResourceException($"the copy on node {nameOf(copy.Node)} disconnected while it was joining the in-sync set");

        async Task<SenderSnapshot?> ReadUntilAsync(string[] first, Func<SenderSnapshot, bool> condition)
        {
            while (!probe.IsCompleted)
            {
                var snapshot = await read(first, cancellationToken);
                if (condition(snapshot)) return snapshot;
                await Task.Delay(PollInterval, time, cancellationToken);
            }

            await probe;
            return null;
        }
    }
}
