using System.Collections.Concurrent;

namespace Membership.Client.Replicas;

/// <summary>Performs a replica's requests on the checkpoint that lists the replicas, and feeds the answers to its core.</summary>
internal sealed class ReplicaCheckpoint(ReplicaDriver driver, ICheckpointClient checkpoints, string name)
{
    /// <summary>The stopped replicas of this process that could not remove themselves. Its other replicas vouch for their end.</summary>
    private static readonly ConcurrentDictionary<ReplicaId, bool> Unretired = new();

    /// <exception cref="InvalidDataException">The checkpoint is not a list of replicas.</exception>
    public static ReplicaRecord Parse(Checkpoint? checkpoint) =>
        checkpoint is null ? ReplicaRecord.None : ReplicaRecord.Parse(checkpoint.Value.Span, checkpoint.MayBeStale);

    /// <param name="parking">If set, is searched once the exits are known, so that no replica can have parked since.</param>
    public Task ReadAsync(ReplicaParking? parking, CancellationToken cancellationToken) => RequestAsync(async () =>
    {
        var (record, version) = await GetAsync(cancellationToken).ConfigureAwait(false);
        ReplicaId[] exited =
        [
            .. record.Holders
                .Where(replica => Unretired.ContainsKey(replica.Id) || ProcessEvidence.HasExited(replica.Process, driver.Core.Self.Process))
                .Select(static replica => replica.Id),
        ];
        var search = parking is null ? null : await parking.SearchAsync(record, cancellationToken).ConfigureAwait(false);
        return core => core.OnRecordRead(record, version, exited, search);
    }, cancellationToken);

    /// <summary>Reads the record for a lease. Returns null if checkpoints are unavailable, in which case reads wait.</summary>
    public async Task<ReplicaRecord?> TryReadAsync(CancellationToken cancellationToken)
    {
        try
        {
            return (await GetAsync(cancellationToken).ConfigureAwait(false)).Record;
        }
        catch (MembershipException failure) when (failure is CheckpointException || driver.CanOutlast(failure))
        {
            BackgroundWork.ReportFailure(failure);
            return null;
        }
    }

    public Task SwapAsync(ReplicaRecord record, ulong version, CancellationToken cancellationToken) => RequestAsync(
        async () => await TryPutAsync(record, version, cancellationToken).ConfigureAwait(false)
            ? static core => core.OnSwapped()
            : static core => core.OnConflict(),
        cancellationToken);

    /// <summary>Removes a withdrawn replica, unless it may have the last copy (P1). Returns false too if the outcome is unknown.</summary>
    public async Task<bool> TryRetireAsync(Withdrawal withdrawal, CancellationToken limit)
    {
        try
        {
            return withdrawal.IsOnline && await RemoveAsync(withdrawal.Id, withdrawal.MayRetire, limit).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is MembershipException or OperationCanceledException)
        {
            BackgroundWork.ReportFailure(failure);
            return false;
        }
    }

    /// <summary>Removes a stopped replica whatever it holds (R7).</summary>
    public async Task RetireAsync(Withdrawal withdrawal, CancellationToken cancellationToken)
    {
        Unretired[withdrawal.Id] = true;
        if (!withdrawal.IsOnline) throw new MembershipException(MembershipReason.NotPossibleNow, "It has no daemon with quorum.");
        await RemoveAsync(withdrawal.Id, static _ => true, cancellationToken).ConfigureAwait(false);
        Unretired.TryRemove(withdrawal.Id, out _);
    }

    /// <summary>Reserves room for a full list, so that a full table refuses neither a longer list nor the restart of the state.</summary>
    private static byte[] Pad(ReplicaRecord record) => record.ToBytes(paddedTo: Checkpoint.ValueBytesMax);

    /// <summary>Writes even if the replica is not listed, to defeat a swap that would add it.</summary>
    private async Task<bool> RemoveAsync(ReplicaId id, Func<ReplicaRecord, bool> isAllowed, CancellationToken cancellationToken)
    {
        while (true)
        {
            var (record, version) = await GetAsync(cancellationToken).ConfigureAwait(false);
            if (!isAllowed(record)) return false;
            if (await TryPutAsync(record.Without(id), version, cancellationToken).ConfigureAwait(false)) return true;
        }
    }

    private async Task RequestAsync(Func<Task<Action<ReplicaCore>>> request, CancellationToken cancellationToken)
    {
        try
        {
            driver.Feed(await request().ConfigureAwait(false), cancellationToken);
        }
        catch (MembershipException failure) when (failure is CheckpointException || driver.CanOutlast(failure))
        {
            driver.NoteObstacle(ReplicaPhase.AwaitingCheckpoints, failure.Message);
            driver.Feed(static core => core.OnCheckpointFailed(), cancellationToken);
        }
    }

    private async Task<(ReplicaRecord Record, ulong Version)> GetAsync(CancellationToken cancellationToken)
    {
        var checkpoint = await checkpoints.GetAsync(name, cancellationToken).ConfigureAwait(false);
        try
        {
            return (Parse(checkpoint), checkpoint?.Version ?? 0);
        }
        catch (InvalidDataException malformed)
        {
            throw new MembershipException(
                MembershipReason.Invalid, $"Checkpoint {name} is not a list of replicas. Remove it with mbr checkpoint delete.", malformed);
        }
    }

    private async Task<bool> TryPutAsync(ReplicaRecord record, ulong version, CancellationToken cancellationToken)
    {
        try
        {
            await checkpoints.PutAsync(name, Pad(record), version, token: 0, cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (CheckpointException failure) when (failure.Error == CheckpointError.Conflict)
        {
            return false;
        }
    }
}
