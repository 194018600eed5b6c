using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Follows the keeper's own commits on a primary to the disks of its wait set.</summary>
/// <param name="maxStall">The time after which a secondary that holds commits up is dropped, if it can be.</param>
internal sealed class CommitMonitor(TimeSpan maxStall, Func<uint, string> nameOf, TimeProvider time)
{
    public const string MessagePrefix = "membership";

    /// <summary>Writes WAL without touching a table, commits on the local disk, and returns the end of a record in that commit.</summary>
    public const string Commit =
        $"select 'committed', {ServerConnection.CommitLocally}, pg_logical_emit_message(true, '{MessagePrefix}', '') - '0/0'";

    /// <summary>A little less than the interval of the readings, so that each has a commit.</summary>
    private static readonly TimeSpan CommitInterval = TimeSpan.FromMilliseconds(900);

    /// <summary>The time that the cluster gets to drop a stalled secondary.</summary>
    private static readonly TimeSpan DropAllowance = TimeSpan.FromSeconds(3);

    /// <summary>Each new position is written to the disks of all nodes.</summary>
    private static readonly TimeSpan PositionInterval = TimeSpan.FromMinutes(1);

    private (ulong Position, long At)? _unconfirmed;
    private long? _committedAt;
    private long? _securedAt;

    public bool IsCommitDue => _unconfirmed is null && (_committedAt is not { } at || time.GetElapsedTime(at) >= CommitInterval);

    /// <summary>A position that the primary and its whole wait set have; 0 if none is known yet.</summary>
    public ulong Secured { get; private set; }

    /// <summary>Why no commit completes, or null.</summary>
    public string? Blockage { get; private set; }

    public void OnCommitted(ulong position)
    {
        _committedAt = time.GetTimestamp();
        _unconfirmed = (position, _committedAt.Value);
    }

    public void Observe(SenderSnapshot snapshot, CopyWaitSet waitSet)
    {
        Blockage = null;
        if (_unconfirmed is not var (position, at)) return;
        var late = waitSet.Copies.Where(copy => snapshot.Secondaries.GetValueOrDefault(copy) < position).ToList();
        if (late.Count == 0)
        {
            _unconfirmed = null;
            if (_securedAt is not { } securedAt || time.GetElapsedTime(securedAt) >= PositionInterval)
                (Secured, _securedAt) = (position, time.GetTimestamp());
        }
        else if (time.GetElapsedTime(at) >= maxStall + DropAllowance)
        {
            Blockage = $"commits wait for the copy on node {nameOf(late[0].Node)}, which does not confirm them";
        }
    }
}
