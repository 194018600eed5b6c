namespace Membership.AspNetCore.Messaging;

/// <summary>Lets the reader of a group wait for the quorum state of a view, which arrives on another stream.</summary>
internal sealed class JudgedViews
{
    private volatile Judgement _latest = new(ulong.MaxValue);

    /// <param name="view">The number of the view, or null if the quorum state is not known, which ends every wait.</param>
    public void OnJudged(ulong? view) => Interlocked.Exchange(ref _latest, new Judgement(view ?? ulong.MaxValue)).SetResult();

    public async Task WaitAsync(ulong view, CancellationToken cancellationToken)
    {
        while (_latest is var latest && latest.View < view) await latest.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Its task completes when the next one has replaced it.</summary>
    private sealed class Judgement(ulong view) : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public ulong View => view;
    }
}
