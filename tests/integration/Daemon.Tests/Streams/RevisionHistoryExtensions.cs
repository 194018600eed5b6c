using Membership.Daemon.Streams;

namespace Membership.Daemon.Tests.Streams;

/// <summary>Extension methods that wait for a condition on a revision history.</summary>
internal static class RevisionHistoryExtensions
{
    /// <summary>
    /// Waits until the condition holds. The revision is read before the condition is checked, because an entry added between the two steps
    /// may be the last one and must not be missed.
    /// </summary>
    public static async Task WaitUntilAsync<T>(this RevisionHistory<T> history, Func<bool> condition, TimeSpan timeout)
        where T : class, IRevisioned
    {
        using var cancellation = new CancellationTokenSource(timeout);
        for (var seen = history.LastRevision; !condition(); seen = history.LastRevision)
            await history.WaitForNewerRevisionAsync(seen, cancellation.Token);
    }
}
