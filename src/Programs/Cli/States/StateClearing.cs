using Membership.Client;
using Membership.Client.Replicas;

namespace Membership.Cli.States;

/// <summary>Makes all replicas of a state discard their copies, and waits until those that run have begun again (P7).</summary>
internal static class StateClearing
{
    /// <summary>Outlasts the time that replicas give each other after a pause.</summary>
    private static readonly TimeSpan RestartLimit = TimeSpan.FromSeconds(20);

    public static async Task ClearAsync(MembershipClient daemon, string fullName, CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        await using var updates = daemon.WatchGroupAsync(fullName, null, limit.Token).GetAsyncEnumerator(limit.Token);
        var hasReplicas = await updates.MoveNextAsync() && updates.Current is GroupUpdate.MembersChanged { Members.Count: > 0 };
        var cleared = await StoreAsync(daemon, fullName, cancellationToken);
        if (!hasReplicas) return;

        // Replicas read the record again when a member leaves that has not introduced itself.
        await (await daemon.JoinAsync(fullName, new GroupOptions { WithoutUpdates = true }, cancellationToken)).DisposeAsync();
        limit.CancelAfter(RestartLimit);
        try
        {
            while (await updates.MoveNextAsync() && updates.Current is not GroupUpdate.MembersChanged { Members.Count: 0 })
            {
                if (TransferObstacles.TryDecode(updates.Current) is not ReplicaMessage.Begin { Tail: var tail }) continue;
                if (tail.Record.Epoch.Generation.Number <= cleared.Epoch.Generation.Number) continue;
                if (tail is { Committed: 0, Batches: [] }) return;
                throw CreateError("a replica has continued with its copy");
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw CreateError($"its replicas have not begun again within {RestartLimit.TotalSeconds} s");
        }

        CliException CreateError(string problem) =>
            new(ErrorCatalogue.StateNotCleared, ("name", ReplicaNames.GetShortName(fullName)), ("problem", problem));
    }

    private static async Task<ReplicaRecord> StoreAsync(MembershipClient daemon, string fullName, CancellationToken cancellationToken)
    {
        while (true)
        {
            var checkpoint = await daemon.Checkpoints.GetAsync(fullName, cancellationToken)
                ?? throw new CliException(ErrorCatalogue.NoSuchState, ("name", ReplicaNames.GetShortName(fullName)));
            var cleared = StateCommands.Parse(checkpoint).Cleared();
            try
            {
                await daemon.Checkpoints.PutAsync(
                    fullName, cleared.ToBytes(checkpoint.Value.Length), checkpoint.Version, 0, cancellationToken);
                return cleared;
            }
            catch (CheckpointException failure) when (failure.Error == CheckpointError.Conflict)
            {
                // The list of replicas has changed meanwhile.
            }
        }
    }
}
