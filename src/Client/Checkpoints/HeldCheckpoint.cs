namespace Membership.Client;

/// <summary>Tracks the version of a lock's checkpoint, so that a delayed write cannot replace a later one.</summary>
internal sealed class HeldCheckpoint(ICheckpointClient client, Checkpoint opened) : IHeldCheckpoint
{
    private Checkpoint _known = opened;
    private bool _isInDoubt;   // an unfinished change may replace the known version
    private int _isBusy;

    public ReadOnlyMemory<byte> Value { get; private set; } = opened.Value;

    /// <summary>Rewrites the current value under the lock's token.</summary>
    public static async Task<IHeldCheckpoint> OpenAsync(ICheckpointClient client, IHeldLock held, CancellationToken cancellationToken)
    {
        while (held.IsHeld)
        {
            var found = await client.GetAsync(held.Name, cancellationToken).ConfigureAwait(false);
            try
            {
                var own = await client
                    .PutAsync(held.Name, found?.Value ?? default, found?.Version ?? 0, held.FencingToken, cancellationToken)
                    .ConfigureAwait(false);
                if (held.IsHeld) return new HeldCheckpoint(client, own);
            }
            catch (CheckpointException failure) when (failure.LastAttemptError == CheckpointError.Conflict)
            {
                // An earlier holder wrote after the read, so its value must be read.
            }
        }

        throw new CheckpointException(CheckpointError.Fenced, $"Opening checkpoint {held.Name}: this client no longer holds the lock.");
    }

    public Task WriteAsync(ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default) => ChangeAsync(
        async () =>
        {
            _known = await client.PutAsync(_known.Name, value, _known.Version, _known.Token, cancellationToken).ConfigureAwait(false);
            Value = _known.Value;
        },
        cancellationToken);

    public Task DeleteAsync(CancellationToken cancellationToken = default) => ChangeAsync(
        async () =>
        {
            await client.DeleteAsync(_known.Name, _known.Version, _known.Token, cancellationToken).ConfigureAwait(false);
            Value = default;
        },
        cancellationToken);

    private async Task ChangeAsync(Func<Task> change, CancellationToken cancellationToken)
    {
        if (Interlocked.Exchange(ref _isBusy, 1) != 0)
            throw new InvalidOperationException($"another change of checkpoint {_known.Name} is still in progress");
        try
        {
            try
            {
                await change().ConfigureAwait(false);
            }
            catch (CheckpointException failure) when (failure.Error == CheckpointError.Conflict && _isInDoubt)
            {
                var found = await client.GetAsync(_known.Name, cancellationToken).ConfigureAwait(false);
                if (found is not null && found.Token == _known.Token) _known = found;
                await change().ConfigureAwait(false);
            }

            _isInDoubt = false;
        }
        catch (Exception failure) when (failure is not CheckpointException { Error: not CheckpointError.OutcomeUnknown })
        {
            _isInDoubt = true;
            throw;
        }
        finally
        {
            Volatile.Write(ref _isBusy, 0);
        }
    }
}
