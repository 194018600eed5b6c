using Membership.Daemon.Streams;

namespace Membership.Daemon.Tests.Streams;

/// <summary>Extension methods that wait for a condition on a revision history.</summary>
internal static class HistoryWaits
{
    /// <summary>Waits until the condition holds. The revision is read before the condition is checked, because an entry added between the two steps may be the last one and must not be missed.</summary>
    public static async Task UntilAsync<T>(this RevisionHistory<T> history, Func<bool> holds, TimeSpan within)
        where T : class, IRevisioned
    {
        using var limit = new CancellationTokenSource(within);
        for (var seen = history.LastRevision; !holds(); seen = history.LastRevision) await history.WaitAsync(seen, limit.Token);
    }
}
