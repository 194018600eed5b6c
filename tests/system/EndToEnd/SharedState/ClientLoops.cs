using Membership.Namespaces;

namespace Membership.EndToEnd.SharedState;

/// <summary>Keeps clients busy during a fault, and until each is served again.</summary>
internal static class ClientLoops
{
    private const int AnswersAfterRepair = 10;

    /// <summary>Returns the time from the repair until the last client was served again. No request is outstanding then.</summary>
    /// <param name="clients">Each sends a request, checks the response, and returns false if the request has failed.</param>
    public static async Task<TimeSpan> RunDuringAsync(Func<Task> fault, TimeSpan interval, IReadOnlyList<Func<Task<bool>>> clients)
    {
        var answers = new int[clients.Count];
        using var stop = new CancellationTokenSource();
        Task[] loops = [.. clients.Select(RepeatAsync)];
        TimeSpan recovery;
        try
        {
            await fault();
            int[] before = [.. answers];
            recovery = await Eventually.HoldsAsync(
                "every client is served again, without an operator",
                () => loops.Any(static loop => loop.IsCompleted)
                    || answers.Zip(before).All(static count => count.First >= count.Second + AnswersAfterRepair),
                () => $"answers since the repair: {string.Join(", ", answers.Zip(before, static (now, then) => now - then))}");
        }
        finally
        {
            await stop.CancelAsync();
        }

        await Task.WhenAll(loops);
        return recovery;

        async Task RepeatAsync(Func<Task<bool>> client, int index)
        {
            using var pace = new PeriodicTimer(interval);
            while (!stop.IsCancellationRequested && await pace.WaitForNextTickAsync(CancellationToken.None))
            {
                if (await client()) answers[index]++;
            }
        }
    }
}
