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

    public Task ReadAsync(CancellationToken cancellationToken) => RequestAsync(async () =>
    {
        var (record, version) = await GetAsync(cancellationToken).ConfigureAwait(false);
        ReplicaId[] exited =
        [
            .. record.Holders
                .Where(replica => Unretired.ContainsKey(replica.Id) || ProcessEvidence.HasExited(replica.Process, driver.Core.Self.Process))
                .Select(static replica => replica.Id),
        ];
        driver.Feed(core => core.OnRecordRead(record, version, exited));
    });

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

    public Task SwapAsync(ReplicaRecord record, ulong version, CancellationToken cancellationToken) => RequestAsync(async () =>
    {
        if (await TryPutAsync(record, version, cancellationToken).ConfigureAwait(false)) driver.Feed(static core => core.OnSwapped());
        else driver.Feed(static core => core.OnConflict());
    });

    /// <summary>Removes a stopped replica (R7). It writes even if it is not listed, to defeat a swap that would add it.</summary>
    public async Task RetireAsync(ReplicaId id, CancellationToken cancellationToken)
    {
        Unretired[id] = true;
        if (!driver.Core.IsOnline) throw new MembershipException(MembershipReason.NotPossibleNow, "It has no daemon with quorum.");
        while (true)
        {
            var (record, version) = await GetAsync(cancellationToken).ConfigureAwait(false);
            if (await TryPutAsync(record.Without(id), version, cancellationToken).ConfigureAwait(false)) break;
        }
        Unretired.TryRemove(id, out _);
    }

    /// <summary>Reserves room for a full list, so that a full table refuses neither a longer list nor the restart of the state.</summary>
    private static byte[] Pad(ReplicaRecord record) => record.ToBytes(paddedTo: Checkpoint.ValueBytesMax);

    private async Task RequestAsync(Func<Task> request)
    {
        try
        {
            await request().ConfigureAwait(false);
        }
        catch (MembershipException failure) when (failure is CheckpointException || driver.CanOutlast(failure))
        {
            driver.NoteObstacle(ReplicaPhase.AwaitingCheckpoints, failure.Message);
            driver.Feed(static core => core.OnCheckpointFailed());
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
