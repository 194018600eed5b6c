using Membership.Daemon.Streams;

namespace Membership.Daemon.Tests.Streams;

/// <summary>Waits for what a history says.</summary>
internal static class HistoryWaits
{
    /// <summary>Waits until something holds. The revision is read before the condition is: what comes between the two may be the last entry for ever.</summary>
    public static async Task UntilAsync<T>(this RevisionHistory<T> history, Func<bool> holds, TimeSpan within)
        where T : class, IRevisioned
    {
        using var limit = new CancellationTokenSource(within);
        for (var seen = history.LastRevision; !holds(); seen = history.LastRevision) await history.WaitAsync(seen, limit.Token);
    }
}
